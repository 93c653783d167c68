/** Checks repositories with the real Kustomize, which is part of kubectl, and the real Helm. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { tempDirectory } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { helmBinary, kubectlBinary } from "../../harness/real-cluster/tools.ts";

const EXAMPLE = join(REPOSITORY, "e2e/testdata/shop-repository");

/** Returns a tree with a base, and a kustomization file for each entry of `overlays`. */
function withOverlays(overlays: Readonly<Record<string, string>>): string {
  const root = tempDirectory();
  cpSync(join(EXAMPLE, "overlay"), join(root, "base"), { recursive: true });
  for (const [name, text] of Object.entries(overlays)) {
    mkdirSync(join(root, name));
    writeFileSync(join(root, name, "kustomization.yaml"), text);
  }
  return root;
}

describe("with kubectl and Helm", { skip: skipWithoutKube() }, () => {
  const env = { PATH: "" };
  before(async () => {
    const tools = [await kubectlBinary(), await helmBinary()].map((file) => dirname(file));
    env.PATH = [...tools, join(REPOSITORY, "node_modules/.bin"), process.env["PATH"]].join(delimiter);
  });

  test("-k builds a directory for every kind of command, and fails if it cannot", async () => {
    const root = withOverlays({ prod: "namespace: prod\nresources: [../base]\n", broken: "resources: [absent]\n" });
    const store = { ...env, BULRUSH_DATASTORE_DIR: tempDirectory() };
    for (const command of ["rules", "convert", "apply", "delete"]) {
      const { code, out, err } = await runCli([command, "-k", join(root, "prod")], "", store);
      assert.equal(code, 0, err);
      assert.match(out, /\/prod\//);
      assert.equal((await runCli([command, "-k", join(root, "broken")], "", store)).code, 1, command);
      assert.equal((await runCli([command, "-k", join(root, "prod")], "", { ...store, PATH: "" })).code, 1, command);
    }
  });

  /** Returns `kind namespace/name file` of each resource that validates. */
  async function validated(path: string): Promise<string[]> {
    const { code, out, err } = await runCli(["validate", "-f", path, "-o", "json"], "", env);
    assert.equal(code, 0, err);
    const results = JSON.parse(out) as readonly Record<string, string>[];
    return results.map(({ kind, namespace, name, file }) => `${kind} ${namespace}/${name} ${file}`);
  }

  test("kustomizations put the same policy into different namespaces", async () => {
    assert.deepEqual(await validated(join(REPOSITORY, "packages/ctl/testdata/repositories/kustomize-namespace")), [
      "NetworkPolicy blog/deny-all blog/policy.yaml",
      "NetworkPolicy shop/deny-all shop/policy.yaml",
    ]);
  });

  test("overlays are built, and their base and unused components are not", async () => {
    const root = withOverlays({
      dev: "{namespace: dev, namePrefix: dev-, resources: [../base]}",
      optional: "{kind: Component, apiVersion: kustomize.config.k8s.io/v1alpha1, resources: [absent.yaml]}",
    });
    assert.deepEqual(await validated(root), [
      "StatefulSet dev/dev-cache dev/kustomization.yaml",
      "NetworkPolicy dev/dev-deny-all base/deny-all.yaml",
    ]);
  });

  test("a failed build is an error with Kustomize's reason", async () => {
    const root = withOverlays({ dev: "resources: [../base, absent.yaml]" });
    const { code, err } = await runCli(["validate", "-f", root], "", env);
    assert.equal(code, 1);
    assert.match(err, /^error: dev\/kustomization\.yaml: .* failed: .*absent\.yaml/m);
  });

  test("a repository cannot run a command through a plugin or a remote base", async () => {
    const directory = tempDirectory();
    const [script, marker] = [join(directory, "run.sh"), join(directory, "ran")];
    writeFileSync(script, `#!/bin/sh\ntouch ${marker}\n`, { mode: 0o755 });
    const annotations = { "config.kubernetes.io/function": `exec: {path: ${script}}` };
    const plugin = { apiVersion: "example.com/v1", kind: "Plugin", metadata: { name: "p", annotations } };
    const root = withOverlays({
      plugin: JSON.stringify({ generators: [JSON.stringify(plugin)] }),
      remote: JSON.stringify({ resources: [`file://${directory}//base?ref=--upload-pack=${script}`] }),
    });
    const { err } = await runCli(["validate", "-f", root], "", env);
    assert.equal(existsSync(marker), false);
    assert.match(err, /^error: plugin\/kustomization\.yaml: [^]*^error: remote\/kustomization\.yaml: /m);
  });

  test("diff compares a changed kustomization, and is incomplete if one that it did not build changes", async () => {
    const tree = (own: string, prod: string): string => {
      const root = withOverlays({ prod: `{namespace: ${prod}, resources: [../base]}` });
      writeFileSync(join(root, "kustomization.yaml"), `{commonAnnotations: {note: ${own}}, resources: [base]}`);
      return root;
    };
    const diff = (root: string) => runCli(["diff", "--against", tree("a", "a"), "--prune", "-f", root], "", env);
    assert.equal((await diff(tree("b", "a"))).code, 0);
    const { code, out } = await diff(tree("a", "b"));
    assert.match(out, /incomplete: a change in \S+prod\/kustomization\.yaml/);
    assert.equal(code, 2);
  });

  test("the Kustomize and Helm commands of the how-to guide print the documented output", () => {
    const page = readFileSync(join(REPOSITORY, "docs/how-to/check-a-repository.md"), "utf8");
    const blocks = [...page.matchAll(/^```console\n\$ (.*)\n([^]*?)\n```$/gm)];
    assert.equal(blocks.length, 2);
    for (const [, command = "", expected = ""] of blocks) {
      const options = { cwd: REPOSITORY, env: { ...process.env, ...env }, encoding: "utf8" } as const;
      const { status, stdout, stderr } = spawnSync("bash", ["--norc", "-o", "pipefail", "-c", command], options);
      assert.equal(status, 0, stderr);
      for (const line of expected.split("\n")) assert.ok((stderr + stdout).includes(line), `${line}\n${stdout}`);
    }
  });
});
