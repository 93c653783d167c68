/** Checks repositories with the real Kustomize, which is part of kubectl, and the real Helm. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join, relative } from "node:path";
import { before, describe, test } from "node:test";
import { readRepository } from "@bulrush/analysis/repository";
import { FOUND_BY_KUBECTL, runCli, writeKubectlDirectory } from "@bulrush/ctl/testing";
import { tempDirectory } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { expectOutput, readStep } from "../../harness/shell-blocks.ts";

const EXAMPLE = join(REPOSITORY, "deploy/examples/shop");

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

function writeFiles(root: string, files: Readonly<Record<string, string>>): string {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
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
    for (const command of ["validate", "convert", "apply", "delete"]) {
      const { code, out, err } = await runCli([command, "-k", join(root, "prod"), "-o", "json"], "", store);
      assert.equal(code, 0, err);
      assert.match(out, /"namespace": ?"prod"|\/prod\//);
      assert.equal((await runCli([command, "-k", join(root, "broken")], "", store)).code, 1, command);
      assert.equal((await runCli([command, "-k", join(root, "prod")], "", { ...store, PATH: "" })).code, 1, command);
    }
  });

  /** Returns `kind namespace/name file` of each resource that validates. */
  async function validated(path: string): Promise<string[]> {
    const { code, out, err } = await runCli(["validate", "-f", path, "-o", "json"], "", env);
    assert.equal(code, 0, err);
    const results = JSON.parse(out) as readonly Record<string, string>[];
    return results.map(
      ({ kind, namespace, name, file }) => `${kind} ${namespace}/${name} ${relative(path, file ?? "")}`,
    );
  }

  test("a disabled template is reported although another input enables one at the same relative path", async () => {
    const chart = (isEnabled: boolean, ingress: string, tag: string): string =>
      writeFiles(tempDirectory(), {
        "Chart.yaml": "{apiVersion: v2, name: c, version: 1.0.0}",
        "values.yaml": `{enabled: ${isEnabled}, tag: ${tag}}`,
        "templates/policy.yaml": [
          "{{- if .Values.enabled }}",
          "apiVersion: networking.k8s.io/v1",
          "kind: NetworkPolicy",
          "metadata: {name: p}",
          `spec: {podSelector: {}, ingress: ${ingress} }`,
          "{{- end }}",
        ].join("\n"),
      });
    const disabled = ["--against", chart(false, "[]", "a"), "-f", chart(false, "[{}]", "a")];
    const enabled = ["--against", chart(true, "[]", "a"), "-f", chart(true, "[]", "b")];
    const { code, out, err } = await runCli(["diff", "--prune", ...disabled, ...enabled], "", env);
    assert.equal(code, 2, out + err);
    assert.match(out, /no values file enables/);
  });

  test("kubectl finds the expected objects in a directory of unusual files", async () => {
    const directory = writeKubectlDirectory();
    const format = 'jsonpath={.metadata.name} {.metadata.labels.from}{"\\n"}';
    const argv = ["annotate", "--local", "--recursive", "-f", directory, "a=b", "-o", format];
    const { status, stdout, stderr } = spawnSync(await kubectlBinary(), argv, { encoding: "utf8" });
    assert.equal(status, 0, stderr);
    const applied = Object.fromEntries(
      stdout
        .trim()
        .split("\n")
        .map((line) => line.split(" ")),
    );
    assert.deepEqual(applied, FOUND_BY_KUBECTL);
  });

  test("kustomizations put the same policy into different namespaces", async () => {
    assert.deepEqual(
      await validated(join(REPOSITORY, "packages/addons/ctl/testdata/repositories/kustomize-namespace")),
      ["NetworkPolicy blog/deny-all blog/policy.yaml", "NetworkPolicy shop/deny-all shop/policy.yaml"],
    );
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

  test("a kustomization is built without its remote parts, and may include a file of another directory", async () => {
    const remote = { resources: ["https://example.com/a.yaml", "../base/deny-all.yaml"], helmCharts: [{ name: "c" }] };
    const patches = [{ patch: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: remote}}" }];
    const root = withOverlays({ prod: JSON.stringify({ namespace: "shop", ...remote, patches }) });
    rmSync(join(root, "base/kustomization.yaml"));
    rmSync(join(root, "base/cache.yaml"));
    assert.deepEqual(await validated(root), ["NetworkPolicy shop/deny-all base/deny-all.yaml"]);
  });

  test("a build cannot read a file outside the repository", async () => {
    const outside = join(EXAMPLE, "overlay/deny-all.yaml");
    const upward = "../".repeat(20) + outside;
    const plugin = { apiVersion: "builtin", kind: "ConfigMapGenerator", metadata: { name: "c" }, files: [upward] };
    for (const fields of [
      { resources: [outside] },
      { Resources: [upward] },
      { resources: ["link.yaml"] },
      { configMapGenerator: [{ name: "c", files: [`key=${upward}`] }] },
      { generators: [JSON.stringify(plugin)] },
    ]) {
      const root = withOverlays({ prod: JSON.stringify(fields) });
      symlinkSync(outside, join(root, "prod/link.yaml"));
      const { resources, skipped } = await readRepository([join(root, "prod")], { env });
      assert.deepEqual([resources, skipped[0]?.reason], [[], "failed"], JSON.stringify(fields));
    }
  });

  const POLICY =
    "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: {podSelector: {}, ingress: [{ports: [{port: PORT}]}]}}";
  const FILES = {
    "policies/kustomization.yaml": "resources: [p.yaml]",
    "policies/p.yaml": POLICY.replace("PORT", "80"),
    "dev/kustomization.yaml": "{namespace: shop, resources: [../base, ../policies]}",
    "prod/kustomization.yaml": "{namespace: shop, resources: [../base, ../policies]}",
    "chart/Chart.yaml":
      "{apiVersion: v2, name: c, version: 1.0.0, dependencies: [{name: lib, version: 1.0.0, repository: 'file://../lib'}, {name: db, version: 1.0.0, repository: 'oci://example.com'}]}",
    "chart/values.yaml": "{port: 80, isolate: false}",
    "chart/values-prod.yaml": "isolate: true",
    "chart/templates/p.yaml": `{{ if .Values.isolate }}\n${POLICY.replace("PORT", '{{ include "port" . }} ')}\n{{ end }}`,
    "chart/templates/c.yaml": `{apiVersion: v1, kind: Pod, metadata: {name: "p-{{ randAlpha 5 }}", annotations: {a: '{{ required "Set it" .Values.host }}'}}, spec: {}}`,
    "lib/Chart.yaml": "{apiVersion: v2, name: lib, version: 1.0.0, type: library}",
    "lib/templates/_port.tpl": '{{ define "port" }}{{ .Values.port }}{{ end }}',
  };
  for (const [title, path, from, to, code, output] of [
    ["an overlay drops a base", "prod/kustomization.yaml", ", ../policies", "", 1, /allow -> deny.*TCP 80/],
    ["an overlay breaks", "prod/kustomization.yaml", "../policies", "absent", 2, /^no flow.*\n.*no longer renders/],
    ["an environment's values change", "chart/values-prod.yaml", "true", "false", 1, /deny -> allow/],
    ["a local dependency changes", "lib/templates/_port.tpl", "{{ .Values.port }}", "81", 1, /TCP 81/],
    ["a remote dependency changes", "chart/Chart.yaml", "db, version: 1", "db, version: 2", 0, /not rendered/],
    ["a chart breaks", "chart/templates/p.yaml", "{{ end }}", "", 2, /^no flow.*\n.*no longer renders/],
  ] as const)
    test(`diff exits with ${code} if ${title}`, async () => {
      const [before = "", after = ""] = [FILES, { ...FILES, [path]: FILES[path].replace(from, to) }].map((files) =>
        writeFiles(withOverlays({}), files),
      );
      const result = await runCli(["diff", "--against", before, "--prune", "-f", after], "", env);
      assert.match(result.out, output, result.out + result.err);
      assert.equal(result.out.includes("incomplete"), code === 2, result.out);
      assert.equal(result.code, code);
    });

  const named = (name: string, port: string): string =>
    POLICY.replace("name: p", `name: ${name}`).replace("PORT", port);
  const when = (condition: string, text: string): string => `{{ if ${condition} }}\n---\n${text}\n{{ end }}\n`;
  const pod = (labels: string): string =>
    `{apiVersion: v1, kind: Pod, metadata: {name: a, labels: {${labels}}}, spec: {containers: [{name: c, image: i}]}}`;
  const admit = (key: string): string =>
    POLICY.replace("ports: [{port: PORT}]", `from: [{podSelector: {matchLabels: { ${key}: x}}}]`);
  const [VALUES, TEMPLATE] = ["c/values.yaml", "c/templates/p.yaml"];
  const CHART = {
    "c/Chart.yaml": "{apiVersion: v2, name: c, version: 1.0.0}",
    [VALUES]: "{lock: false, port: 80, tag: a}",
    "pod.yaml": pod(""),
  };
  const OFF = { [TEMPLATE]: when(".Values.lock", named("p", "{{ .Values.port }} ")) };
  const LARGE = Object.fromEntries(
    Array.from({ length: 41 }, (_, i) => [`k${i}/kustomization.yaml`, `{resources: [], namespace: k${i}}`]),
  );
  const HELPER = "c/templates/_p.tpl";
  const helper = (port: string): string => `{{ define "p" }}${named("p", port)} {{ end }}`;
  const both = (port: string): string => `${named("q", "80")}\n${when(".Values.lock", named("p", port))}`;
  const hook = (hooks: string): string => named(`p, annotations: {helm.sh/hook: "${hooks}"} `, "80");
  const upgrade = (kind: string): string => when(".Release.IsUpgrade", `kind: {{ ${kind} }}`);
  for (const [title, files, change, code, output] of [
    ["a value of a disabled policy", OFF, { [VALUES]: "{lock: false, port: 22, tag: a}" }, 2, /p\.yaml/],
    [
      "an image beside a disabled policy",
      OFF,
      { [VALUES]: "{lock: false, port: 80, tag: b}" },
      0,
      /^(?![^]*not rendered)/,
    ],
    ["a new environment beside a disabled policy", OFF, { "c/values-dev.yaml": "lock: false" }, 0, /./],
    ["a label beside a disabled policy", OFF, { "pod.yaml": pod("a: x") }, 0, /not rendered.*p\.yaml/],
    [
      "a disabled helper",
      { [HELPER]: helper("80"), [TEMPLATE]: when(".Values.lock", '{{ include "p" . }}') },
      { [HELPER]: helper("22") },
      2,
      /_p\.tpl/,
    ],
    ["a disabled policy beside an enabled one", { [TEMPLATE]: both("80") }, { [TEMPLATE]: both("22") }, 2, /p\.yaml/],
    ["a policy that is also a test hook", {}, { [TEMPLATE]: hook("test,post-upgrade") }, 1, /allow -> deny/],
    ["a policy for upgrades", {}, { [TEMPLATE]: upgrade('"NetworkPolicy"') }, 2, /p\.yaml/],
    ["an unknown kind for upgrades", {}, { [TEMPLATE]: upgrade(".Values.kind") }, 0, /not rendered.*p\.yaml/],
    [
      "a label with a computed key in a large repository",
      { ...LARGE, [TEMPLATE]: admit("{{ .Release.Name }}-client") },
      { "pod.yaml": pod("c-client: x") },
      1,
      /deny -> allow/,
    ],
    [
      "a label that one environment admits in a large repository",
      { ...LARGE, [TEMPLATE]: when(".Values.lock", admit("role")), "c/values-prod.yaml": "lock: true" },
      { "pod.yaml": pod("role: x") },
      1,
      /deny -> allow/,
    ],
  ] as const)
    test(`diff of a chart exits with ${code} for ${title}`, async () => {
      const [before = "", after = ""] = [files, { ...files, ...change }].map((own) =>
        writeFiles(tempDirectory(), { ...CHART, ...own }),
      );
      const result = await runCli(["diff", "--against", before, "--prune", "-f", after], "", env);
      assert.match(result.out, output, result.out + result.err);
      assert.equal(result.code, code, result.out + result.err);
    });

  const DECLARED = {
    ...CHART,
    ...OFF,
    "env/dev/c.yaml": "port: 81",
    "env/prod/c.yaml": "port: 82",
    "k/kustomization.yaml": "resources: [p.yaml]",
    "k/p.yaml": named("k", "90"),
    ".bulrush-roots.yaml": `roots:
      - {type: kustomization, path: k, targetNamespace: pay}
      - {type: chart, path: c, environment: dev, values: [{lock: true, port: 1}, env/dev/c.yaml]}
      - {type: chart, path: "*", environment: prod, namespace: "{name}", values: [{lock: true}, "env/prod/{name}.yaml"]}`,
  };
  for (const [title, change, code, output] of [
    [
      "values outside the chart",
      { "env/prod/c.yaml": "port: 22" },
      1,
      /TCP 22\n.*NetworkPolicy c\/p ingress\[0\]\n +in prod\n/,
    ],
    ["values that override earlier ones", { "env/dev/c.yaml": "port: 22" }, 1, /TCP 22\n.*\n +in dev\n/],
    ["an image", { "env/prod/c.yaml": "{port: 82, tag: b}" }, 0, /^no flow changes.*\n$/],
    ["undeclared values", { "c/values-new.yaml": "port: 22" }, 2, /values-new\.yaml \(port\)/],
    ["a shared kustomization", { "k/p.yaml": named("k", "22") }, 1, /pay\/k ingress\[0\]\n +in dev, prod\n/],
    ["a policy that the kustomization leaves out", { "k/q.yaml": named("q", "22") }, 2, /outside the declared roots/],
  ] as const)
    test(`diff of declared roots exits with ${code} for ${title}`, async () => {
      const before = writeFiles(tempDirectory(), DECLARED);
      const after = writeFiles(tempDirectory(), { ...DECLARED, ...change });
      const result = await runCli(["diff", "--against", before, "--prune", "-f", after], "", env);
      assert.match(result.out, output, result.out + result.err);
      assert.equal(result.code, code);
    });

  test("a disabled template of a declared chart does not make the values of another policy incomplete", async () => {
    const files = {
      ...CHART,
      ...OFF,
      "c/templates/q.yaml": named("q", "{{ .Values.networkPolicy.port }} "),
      ".bulrush-roots.yaml": "roots: [{type: chart, path: c, values: [prod.yaml]}]",
    };
    const copy = (port: number): string =>
      writeFiles(tempDirectory(), { ...files, "prod.yaml": `networkPolicy: {port: ${port}}` });
    const { out, err } = await runCli(["diff", "--against", copy(80), "--prune", "-f", copy(22)], "", env);
    assert.match(out, /TCP 22/);
    assert.doesNotMatch(out + err, /incomplete/i);
  });

  test("a failed build is an error with its reason", async () => {
    const root = withOverlays({ dev: "resources: [../base, absent.yaml]" });
    const { code, err } = await runCli(["validate", "-f", root], "", env);
    assert.equal(code, 1);
    assert.match(err, /^error: \S+dev\/kustomization\.yaml: .*absent\.yaml/m);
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
    assert.match(err, /^note: Skipped remote bases.*plugin.*remote\. /m);
  });

  test("diff compares a changed kustomization, and names one that it did not build", async () => {
    const tree = (own: string, prod: string): string => {
      const root = withOverlays({ prod: `{namespace: ${prod}, resources: [../base]}` });
      writeFileSync(join(root, "kustomization.yaml"), `{commonAnnotations: {note: ${own}}, resources: [base]}`);
      return root;
    };
    const diff = (root: string) => runCli(["diff", "--against", tree("a", "a"), "--prune", "-f", root], "", env);
    assert.equal((await diff(tree("b", "a"))).code, 0);
    const { code, out } = await diff(tree("a", "b"));
    assert.match(out, /not rendered: a change in \S+prod\/kustomization\.yaml/);
    assert.equal(code, 0);
  });

  test("the Kustomize and Helm commands of the how-to guide print the documented output", () => {
    for (const block of [...readStep("explain-overlay"), ...readStep("explain-chart")]) {
      const options = { cwd: REPOSITORY, env: { ...process.env, ...env }, encoding: "utf8" } as const;
      const { status, stdout, stderr } = spawnSync("bash", ["--norc", "-o", "pipefail", "-c", block.script], options);
      assert.equal(status, 0, stderr);
      expectOutput(block, stderr + stdout);
    }
  });
});
