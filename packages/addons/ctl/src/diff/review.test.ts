/** Checks declared roots, and what a reviewer reads. `e2e` has the cases that need Kustomize or Helm. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli } from "../testing/run-cli.ts";

type Files = Readonly<Record<string, string | undefined>>;

const ROOTS = ".bulrush-roots.yaml";

function write(files: Files): string {
  const root = tempDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    if (text !== undefined) writeFileSync(join(root, path), text);
  }
  return root;
}

function diff(before: Files, change: Files, ...options: string[]): Promise<CliResult> {
  const argv = ["diff", "--against", write(before), "--prune", "-f", write({ ...before, ...change })];
  return runCli([...argv, "-o", "markdown", ...options], "", { PATH: "/nonexistent" });
}

const job = (name: string, app = name, spec = ""): string =>
  `{apiVersion: batch/v1, kind: Job, metadata: {name: ${name}}, spec: {template: {metadata: {labels: {app: ${app}}}, spec: {${spec}}}}}`;
const policy = (name: string, spec: string): string =>
  `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: ${name}}, spec: {${spec}}}`;
const admit = (label: string, port = 5432, name = "db"): string =>
  policy(
    name,
    `podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {${label}}}}], ports: [{port: ${port}}]}]`,
  );

const APP: Files = { "app/db.yaml": job("db"), "app/load.yaml": job("load"), "app/policy.yaml": admit("app: load") };
const DECLARED: Files = { ...APP, [ROOTS]: "{roots: [{type: manifests, path: app}], undeployed: [examples/]}" };
const SSH = admit("app: load", 22, "ssh");

test("declared roots show a policy despite a decoy", async () => {
  for (const decoy of [
    {},
    { "app/x/kustomization.yaml": "configMapGenerator: [{name: c, files: [ci/ssh.yaml]}]" },
    { "app/x/Chart.yaml": "name: x" },
    { "examples/deny.yaml": policy("deny", "podSelector: {}, policyTypes: [Egress]") },
    { ".bulrushignore": "ssh.yaml" },
    { [ROOTS]: "{roots: [{type: manifests, path: app/db.yaml}], undeployed: [app/]}" },
    { [ROOTS]: undefined, "app/x/Chart.yaml": "name: x" },
  ]) {
    const { out, err } = await diff(DECLARED, { "app/x/ci/ssh.yaml": SSH, ...decoy });
    assert.match(out, /opened.*default\/load.*TCP 22/, JSON.stringify(decoy) + out + err);
  }
});

for (const [title, change, code, output] of [
  ["a policy outside them", { "app2/ssh.yaml": SSH }, 2, /app2.*outside the declared roots/],
  ["an undeployed policy", { "examples/ssh.yaml": SSH }, 0, /no changes\n$/],
  [
    "a policy that is no longer deployed",
    { "app/policy.yaml": undefined, "examples/policy.yaml": APP["app/policy.yaml"] },
    1,
    /opened/,
  ],
  ["a kustomization among plain manifests", { "app/kustomization.yaml": "resources: [db.yaml]" }, 2, /new type/],
  [
    "an invalid declaration",
    { [ROOTS]: "roots: [{type: chart, path: a, value: []}]" },
    2,
    /roots\.0\.value.*Unknown field/,
  ],
] as const)
  test(`with declared roots, diff exits with ${code} for ${title}`, async () => {
    const result = await diff(DECLARED, change);
    assert.match(result.out, output);
    assert.equal(result.code, code);
  });

test("the inferred declaration gives the same answer as discovery", async () => {
  const discovered = await diff(APP, { "app/ssh.yaml": SSH });
  const [text] = /^roots:\n(?: .*\n)+/m.exec(discovered.err) ?? assert.fail(discovered.err);
  const declared = await diff(APP, { "app/ssh.yaml": SSH }, "--roots", join(write({ text }), "text"));
  assert.deepEqual([declared.code, declared.out], [1, discovered.out]);
  assert.doesNotMatch(declared.err, /Inferred/);
});

test("names every affected environment, even if they are equal, and no other", async () => {
  const files = (names: string, port: number): Files =>
    Object.fromEntries(Array.from(names, (name) => [`env-${name}/policy.yaml`, admit("app: load", port)]));
  for (const [change, expected] of [
    [files("abcdefg", 22), "abcdefg"],
    [files("c", 22), "c"],
    [{ "shared/ssh.yaml": SSH }, "abcdefgh"],
  ] as const) {
    const { out } = await diff(files("abcdefgh", 5432), change);
    assert.deepEqual(new Set(out.match(/(?<=\/env-)\w/g)), new Set(expected));
  }
});

test("a rename is no change, unless the workload or a verdict differs", async () => {
  const renamed = { "app/load.yaml": job("load-2", "load") };
  assert.equal((await diff(APP, renamed)).out, "### Network connectivity: no changes\n");
  const byName = await diff({ ...APP, "app/policy.yaml": admit("job-name: load") }, renamed);
  assert.match(byName.out, /closed.*load-2.*TCP 5432/);
  for (const other of [
    job("load-2"),
    job("load-2", "load", "serviceAccountName: admin"),
    job("load-2", "load", "containers: [{name: c, ports: [{containerPort: 80}]}]"),
  ])
    assert.match((await diff(APP, { "app/load.yaml": other })).out, /Added.*load-2/);
});

test("a new workload without a policy is one line, plus its access to isolated workloads", async () => {
  const line = "Added: <code>default/new</code> (not isolated for ingress or egress)";
  const alone = await diff(APP, { "app/new.yaml": job("new") });
  assert.equal(alone.out, `### Network connectivity: 1 workload added, 0 removed\n\n${line}\n`);
  const admitted = await diff(APP, { "app/new.yaml": job("new", "load") });
  assert.match(admitted.out, /1 opened, 0 closed[^]*to <code>default\/db<\/code> \| TCP 5432/);
});

test("deleting a workload's egress policy breaks DNS only if the workload stays", async () => {
  const before = {
    ...APP,
    "app/deny.yaml": policy("deny", "podSelector: {}, policyTypes: [Egress]"),
    "app/out.yaml": policy("out", "podSelector: {matchLabels: {app: load}}, policyTypes: [Egress], egress: [{}]"),
  };
  assert.match((await diff(before, { "app/out.yaml": undefined })).out, /breaks DNS.*default\/load/);
  const retired = await diff(before, { "app/out.yaml": undefined, "app/load.yaml": undefined });
  assert.match(retired.out, /Removed/);
  assert.doesNotMatch(retired.out, /breaks DNS/);
});

test("lists the access of a new workload to isolated pods that are not in the repository", async () => {
  const { out } = await diff({ "app/policy.yaml": admit("app: load") }, { "app/load.yaml": job("load") });
  assert.match(out, /1 opened, 0 closed[^]*any pod with app.*db[^]*TCP 5432/);
});

test("a shared change is compared with every environment of another namespace", async () => {
  const fromTools = (port: number): string =>
    admit("app: scan", port).replace("from: [{", "from: [{namespaceSelector: {}, ");
  const before = { "dev/policy.yaml": fromTools(1111), "prod/policy.yaml": fromTools(2222) };
  const { out } = await diff(before, { "tools/scan.yaml": job("scan, namespace: tools", "scan") });
  assert.match(out, /TCP 1111/);
  assert.match(out, /TCP 2222/);
});

const CHART: Files = { ...APP, "web/Chart.yaml": "name: web", "web/values.yaml": "{role: web, volumes: []}" };

test("a kustomization that would replace a declared chart is incomplete", async () => {
  const before = { ...CHART, [ROOTS]: "roots: [{type: chart, path: web}]" };
  for (const name of ["kustomization.yaml", "Kustomization"]) {
    const { out } = await diff(before, { [`web/${name}`]: "resources: [ci/ssh.yaml]" });
    assert.match(out, /incomplete.*root of another type/);
  }
});

test("a change to values outside a chart is a note, unlike one to the file of another tool", async () => {
  const values = await diff(CHART, { "env/prod.yaml": "role: load" });
  assert.match(values.out, /Not rendered.*env\/prod\.yaml.*Declare the chart/);
  const other = await diff(CHART, { "compose.yaml": "{services: {}, volumes: {}}" });
  assert.equal(other.out, "### Network connectivity: no changes\n");
});

test("a declared values path is a note only if no chart has the file", async () => {
  const roots = 'roots: [{type: chart, path: "*", values: ["env/{name}.yaml"]}]';
  const before = { ...CHART, "api/Chart.yaml": "name: api", [ROOTS]: roots };
  assert.match((await diff(before, {})).out, /found nothing at the declared values env/);
  assert.doesNotMatch((await diff({ ...before, "env/web.yaml": "role: a" }, {})).out, /found nothing/);
});

test("a port that opens to everything except 10.0.0.0/8 does not open to pods", async () => {
  const rule = (block: string, port: number): string => `{to: [{ipBlock: {${block}}}], ports: [{port: ${port}}]}`;
  const egress = (port: number): Files => {
    const internal = [53, 443].map((it) => rule("cidr: 10.0.0.0/8", it));
    const rules = [...internal, rule("cidr: 0.0.0.0/0, except: [10.0.0.0/8]", port)];
    return { "app/policy.yaml": policy("out", `podSelector: {matchLabels: {app: load}}, egress: [${rules.join()}]`) };
  };
  const { out } = await diff({ ...APP, ...egress(80) }, egress(4001));
  assert.match(out, /opened.*TCP 4001/);
  assert.doesNotMatch(out, /default\/db/);
});

test("the inferred declaration leaves out values that embed an object", async () => {
  const { err } = await diff({ ...APP, "config/prod.yaml": "grafana: {apiVersion: 1}" }, { "app/ssh.yaml": SSH });
  assert.deepEqual(err.match(/(?<=path: ")[^"]*/g), ["app"]);
});

test("names the declared environment that does not render", async () => {
  const roots = "roots: [{type: manifests, path: app}, {type: chart, path: web, environment: prod}]";
  const { out } = await diff({ ...CHART, [ROOTS]: roots }, { "app/ssh.yaml": SSH });
  assert.match(out, /renders neither.*web in prod/);
});

test("a new workload has no row for a namespace whose policies do not admit it", async () => {
  const before = { "other/policy.yaml": admit("app: load", 5432, "db, namespace: unrelated") };
  const argv = ["diff", "--against", write(before), "--prune", "-f", write({ ...before, "app/new.yaml": job("new") })];
  const { out, code } = await runCli(argv, "", { PATH: "/nonexistent" });
  assert.equal(code, 1);
  assert.doesNotMatch(out, /unrelated/);
});
