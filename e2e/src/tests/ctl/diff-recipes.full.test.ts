/** Runs each recipe of the pull-request guide through the GitHub action, with the real programs. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { condaPackage, helmBinary } from "@bulrush/testkit/tools/programs";
import { parse } from "yaml";
import { type Files, MAIN, read, runAction, startGitHub } from "../../harness/diff-action.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const helm = async (): Promise<string> => dirname(await helmBinary());
const kustomize = () => condaPackage("kustomize", "5.8.1");
const flux = () => condaPackage("flux", "2.8.8");
const argocd = () => condaPackage("argocd-cli", "3.4.3");
const grpcurl = () => condaPackage("grpcurl", "1.9.3");
const yq = () => condaPackage("go-yq", "4.53.2");
const examples = (): Promise<string> => Promise.resolve(join(REPOSITORY, "deploy/examples"));

/** Returns the action's inputs from the first YAML block below a heading of the guide. */
function recipe(heading: string): Record<string, string> {
  const [, section = ""] = read(REPOSITORY, "docs/how-to/review-pull-request.md").split(`\n### ${heading}\n`);
  const [, block = assert.fail(`No recipe for ${heading}`)] = /^```yaml\n([^]*?)^```/m.exec(section) ?? [];
  return { path: ".", ...(parse(block.replace("OWNER/REPOSITORY", "shop/config")) as Record<string, string>) };
}

/** The objects name no namespace, and the database's port is `port`, so only the real tool gives the expected rows. */
const shop = (port: string): string =>
  (MAIN["manifests/main.yaml"] ?? "")
    .replaceAll(", namespace: shop", "")
    .replace("[{ port: 5432 }]", `\n        - port: ${port}`);

const CHART: Files = {
  "charts/shop/Chart.yaml": "{apiVersion: v2, name: shop, version: 1.0.0}",
  "charts/shop/values.yaml": "port: 1",
  "charts/shop/templates/shop.yaml": shop("{{ .Values.port }}"),
};
const BASE: Files = {
  "apps/shop/base/shop.yaml": shop("1"),
  "apps/shop/base/kustomization.yaml": "resources: [shop.yaml]",
};

const patches = (value: number) => [
  {
    target: { kind: "NetworkPolicy", name: "db" },
    patch: JSON.stringify([{ op: "replace", path: "/spec/ingress/0/ports/0/port", value }]),
  },
];

function fluxKustomization(name: string, spec: object): string {
  return JSON.stringify({
    apiVersion: "kustomize.toolkit.fluxcd.io/v1",
    kind: "Kustomization",
    metadata: { name, namespace: "flux-system" },
    spec: { sourceRef: { kind: "GitRepository", name: "flux-system" }, ...spec },
  });
}

function application(source: object): Files {
  const spec = {
    destination: { namespace: "shop" },
    source: { repoURL: "https://github.com/shop/config.git", ...source },
  };
  const object = { apiVersion: "argoproj.io/v1alpha1", kind: "Application", metadata: { name: "shop" }, spec };
  return { "argocd/shop.yaml": JSON.stringify(object) };
}

/** `files` returns a repository in which shop/web may reach shop/db on `port`. */
type Case = [heading: string, title: string, tools: (() => Promise<string>)[], files: (port: number) => Files];
const CASES: readonly Case[] = [
  [
    "Helm",
    "a values file",
    [helm, yq],
    (port) => ({ ...CHART, "charts/shop/values-production.yaml": `port: ${port}` }),
  ],
  [
    "Kustomize",
    "an overlay's patch, beside an overlay that does not build",
    [kustomize],
    (port) => ({
      ...BASE,
      "apps/broken/overlays/production/kustomization.yaml": "resources: [absent]",
      "apps/shop/overlays/production/kustomization.yaml": JSON.stringify({
        namespace: "shop",
        resources: ["../../base"],
        patches: patches(port),
      }),
    }),
  ],
  [
    "Flux",
    "a variable of a nested Kustomization",
    [flux],
    (port) => ({
      "clusters/production/apps.yaml": fluxKustomization("apps", { path: "./apps" }),
      "apps/shop.yaml": fluxKustomization("shop", {
        path: "./shop",
        targetNamespace: "shop",
        postBuild: { substitute: { PORT: `${port}` } },
      }),
      "shop/shop.yaml": shop("${PORT}"),
    }),
  ],
  [
    "Argo CD",
    "an Application's Helm values",
    [examples, argocd, grpcurl, yq, helm],
    (port) => ({ ...CHART, ...application({ path: "./charts/shop/", helm: { valuesObject: { port } } }) }),
  ],
  [
    "Argo CD",
    "a file that overrides an Application's Kustomize options",
    [examples, argocd, grpcurl, yq, kustomize],
    (port) => ({
      ...BASE,
      ...application({ path: "apps/shop/base", kustomize: { patches: patches(2) } }),
      "apps/shop/base/.argocd-source.yaml": JSON.stringify({ kustomize: { patches: patches(port) } }),
    }),
  ],
];

for (const [heading, title, tools, files] of CASES)
  test(`the ${heading} recipe evaluates ${title}`, { timeout: 600_000 }, async (t) => {
    const path = await Promise.all(tools.map((tool) => tool()));
    const run = { base: files(5432), inputs: recipe(heading), path };
    const { outcome, log, summary } = await runAction(await startGitHub(t), files(5433), run);
    assert.deepEqual(outcome, ["changed", 0], log + summary);
    assert.match(summary, /opened.*from <code>shop\/web.*TCP 5433/);
    assert.match(summary, /closed.*from <code>shop\/web.*TCP 5432/);
  });

// Helm has no such case: its plugins and post-renderers come only from the environment and the command line.
for (const [heading, , tools, files] of CASES.filter((_, index) => [1, 2, 4].includes(index)))
  test(`the ${heading} recipe runs no plugin, and is incomplete`, { timeout: 600_000 }, async (t) => {
    const ran = join(tempDirectory(), "ran");
    const annotations = { "config.kubernetes.io/function": "exec: {path: ./plugin}" };
    const plugin = { apiVersion: "example.com/v1", kind: "Plugin", metadata: { name: "p", annotations } };
    const directory = heading === "Flux" ? "shop" : "apps/shop/base";
    const change = {
      [`${directory}/plugin`]: `#!/bin/sh\n: >${ran}\n`,
      [`${directory}/kustomization.yaml`]: JSON.stringify({
        resources: ["shop.yaml"],
        generators: [JSON.stringify(plugin)],
      }),
    };
    const run = { base: files(5432), inputs: recipe(heading), path: await Promise.all(tools.map((tool) => tool())) };
    const { outcome, log, summary } = await runAction(await startGitHub(t), change, run);
    assert.deepEqual([outcome, existsSync(ran)], [["incomplete", 1], false], log + summary);
  });

// The recipe lets Git use the file protocol, which must not extend to Kustomize.
for (const [heading, , tools, files] of CASES.slice(-1))
  test(`the ${heading} recipe runs no command from the address of a base`, { timeout: 600_000 }, async (t) => {
    const directory = tempDirectory();
    const base = `file://${directory}//base?ref=--upload-pack=touch%20${directory}/ran`;
    const change = { "apps/shop/base/kustomization.yaml": JSON.stringify({ resources: ["shop.yaml", base] }) };
    const run = { base: files(5432), inputs: recipe(heading), path: await Promise.all(tools.map((tool) => tool())) };
    const { outcome, log, summary } = await runAction(await startGitHub(t), change, run);
    assert.deepEqual([outcome, existsSync(join(directory, "ran"))], [["incomplete", 1], false], log + summary);
  });
