/** Compares two copies of a repository. Kustomize is not installed here; `e2e` has the cases that need it. */
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli } from "../testing/run-cli.ts";

type Files = Readonly<Record<string, string | Buffer | object | undefined>>;

function write(files: Files, root = tempDirectory()): string {
  for (const [path, content] of Object.entries(files)) {
    if (content === undefined) continue;
    mkdirSync(dirname(join(root, path)), { recursive: true });
    const isRaw = typeof content === "string" || Buffer.isBuffer(content);
    writeFileSync(join(root, path), isRaw ? content : JSON.stringify(content));
  }
  return root;
}

const run = (...argv: string[]): Promise<CliResult> => runCli(argv, "", { PATH: "/nonexistent" });
const diff = (before: string, after: string, ...argv: string[]): Promise<CliResult> =>
  run("diff", "--against", before, "--prune", "-f", after, ...argv);

function object(apiVersion: string, kind: string, name: string, fields: object = {}): object {
  return { apiVersion, kind, metadata: { name }, ...fields };
}

const workload = (name: string): object =>
  object("apps/v1", "Deployment", name, {
    spec: { selector: { matchLabels: { app: name } }, template: { metadata: { labels: { app: name } }, spec: {} } },
  });
const policy = (name: string, ...ingress: object[]): object =>
  object("networking.k8s.io/v1", "NetworkPolicy", name, { spec: { podSelector: {}, ingress } });
const fromBlock = (cidr: string): object => policy("block", { from: [{ ipBlock: { cidr } }] });
const configMap = (name: string, data: object): object => object("v1", "ConfigMap", name, { data });
const custom = (apiVersion: string, kind: string, spec: object): object => object(apiVersion, kind, "x", { spec });
const release = (spec: object): object => custom("helm.toolkit.fluxcd.io/v2", "HelmRelease", spec);
const cilium = custom("cilium.io/v2", "CiliumNetworkPolicy", { endpointSelector: {} });
const flux = (name: string, spec: object = {}): object =>
  object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", name, {
    spec: { path: "./shop", sourceRef: { kind: "GitRepository", name: "flux-system" }, ...spec },
  });
const argo = (name: string, source: object = {}): object =>
  object("argoproj.io/v1alpha1", "Application", name, {
    spec: {
      source: { repoURL: "https://example.com/r.git", path: "shop", ...source },
      destination: { namespace: name },
    },
  });
const balancer = (range: string): object =>
  custom("v1", "Service", { type: "LoadBalancer", ports: [{ port: 80 }], loadBalancerSourceRanges: [range] });
const gitCrypt = (byte: number): Buffer => Buffer.from([...Buffer.from("\0GITCRYPT\0"), 0xff, byte]);
const sops = (mac: string): object =>
  object("v1", "Secret", "x", { stringData: { NET: `ENC[${mac}]` }, sops: { mac } });
const variablesFrom = (kind: string, name: string): object => ({ postBuild: { substituteFrom: [{ kind, name }] } });

const APP: Files = {
  "shop/web.yaml": workload("web"),
  "shop/db.yaml": workload("db"),
  "shop/deny.yaml": policy("deny"),
};
const OPEN = policy("open", {});
const template = (spec: object, annotations: object = {}): object =>
  object("apps/v1", "Deployment", "web", {
    spec: {
      selector: { matchLabels: { app: "web" } },
      template: { metadata: { labels: { app: "web" }, annotations }, spec },
    },
  });
const calico = (kind: string, spec: object): object => object("projectcalico.org/v3", kind, "default", { spec });
const VALUES_FROM = release({ valuesFrom: [{ kind: "ConfigMap", name: "values" }] });
const CHART: Files = {
  "c/Chart.yaml": "name: c",
  "c/values.yaml": "{tag: a, from: a}",
  "c/templates/p.yaml": "kind: NetworkPolicy\nspec: {{ .Values.from }}",
};
/** Two clusters with the same workload. Only dev allows everything. */
const CLUSTERS: Files = {
  "shop/deny.yaml": undefined,
  "dev/apps/a.yaml": workload("a"),
  "dev/policies/p.yaml": policy("p"),
  "dev/policies/open.yaml": OPEN,
  "prod/apps/a.yaml": workload("a"),
  "prod/policies/p.yaml": policy("p"),
};
const variable = (expression: string): string => `\${${expression}}`;

/** Each case has the files that are added to {@link APP}, and then the change. */
const CASES: readonly (readonly [title: string, before: Files, change: Files, code: number, output?: RegExp])[] = [
  [
    "a pool's encapsulation changes in a repository without policies",
    { "shop/deny.yaml": undefined, "pool.yaml": calico("IPPool", { cidr: "10.0.0.0/16", vxlanMode: "CrossSubnet" }) },
    { "pool.yaml": calico("IPPool", { cidr: "10.0.0.0/16", vxlanMode: "Always" }) },
    2,
    /an IP pool, a tunnel or a Node changed/,
  ],
  ["a policy in a hidden file", {}, { ".open.yaml": OPEN }, 1],
  ["a policy in node_modules", {}, { "node_modules/open.yaml": OPEN }, 1],
  ["a policy in the items of a ConfigMap", {}, { "c.yaml": { ...configMap("c", {}), items: [OPEN] } }, 1],
  ["a second definition in one directory", {}, { "shop/z.yaml": policy("deny", {}) }, 1],
  ["a UTF-16 policy in a hidden file", {}, { ".p.yaml": Buffer.from(`\ufeff${JSON.stringify(OPEN)}`, "utf16le") }, 1],
  ["files of other tools", {}, { ".github/ci.yml": "on: [", "tsconfig.json": "{ // a\n[", ".git/p.yaml": OPEN }, 0],
  [
    "harmless kinds",
    {},
    { "c.yaml": configMap("c", {}), "r.yaml": custom("rbac.authorization.k8s.io/v1", "Role", {}) },
    0,
  ],
  ["a deleted Cilium policy", { "c.yaml": cilium }, { "c.yaml": undefined }, 2, /c\.yaml \(CiliumNetworkPolicy x\)/],
  [
    "a renamed directory with a Cilium policy",
    { "x/c.yaml": cilium },
    { "x/c.yaml": undefined, "y/c.yaml": cilium },
    0,
    /not rendered/,
  ],
  [
    "a moved HelmRelease with a policy",
    { "x/r.yaml": release({ values: { networkPolicy: {} } }) },
    { "x/r.yaml": undefined, "y/r.yaml": release({ values: { networkPolicy: {} } }) },
    0,
  ],
  [
    "a moved chart",
    CHART,
    Object.fromEntries(
      Object.entries(CHART).flatMap(([path, text]) => [
        [path, undefined],
        [`x/${path}`, text],
      ]),
    ),
    0,
  ],
  [
    "a Cilium policy that moves between clusters",
    { ...CLUSTERS, "dev/apps/c.yaml": cilium },
    { "dev/apps/c.yaml": undefined, "prod/apps/c.yaml": cilium },
    2,
  ],
  [
    "a policy that leaves Flux's path under another name",
    { "k.yaml": flux("k") },
    { "shop/deny.yaml": undefined, "old/deny.yaml": policy("old") },
    2,
    /Flux or Argo CD does not deploy/,
  ],
  [
    "a policy that moves within Flux's path",
    { "k.yaml": flux("k") },
    { "shop/deny.yaml": undefined, "shop/x/deny.yaml": policy("deny") },
    0,
    /^(?![^]*not rendered)/,
  ],
  [
    "an edited policy that a new kustomization includes",
    {},
    { "shop/deny.yaml": policy("deny", {}), "shop/Kustomization": "resources: [deny.yaml]" },
    1,
    /and so did whether/,
  ],
  [
    "the source ranges of a load balancer",
    { "s.yaml": balancer("10.0.0.0/8") },
    { "s.yaml": balancer("0.0.0.0/0") },
    2,
    /loadBalancerSourceRanges/,
  ],
  ["a moved Cilium policy", { "c.yaml": cilium }, { "c.yaml": undefined, "d.yaml": cilium }, 0],
  [
    "a HelmRelease",
    { "r.yaml": release({ values: { on: true } }) },
    { "r.yaml": release({}) },
    0,
    /not rendered.*HelmRelease x/,
  ],
  [
    "a HelmRelease's policy",
    { "r.yaml": release({ values: { networkPolicy: { enabled: true } } }) },
    { "r.yaml": release({}) },
    2,
  ],
  [
    "another setting in embedded values that configure a policy",
    { "r.yaml": VALUES_FROM, "c.yaml": configMap("values", { v: "{networkPolicy: {enabled: true}, tag: 1}" }) },
    { "c.yaml": configMap("values", { v: "{networkPolicy: {enabled: true}, tag: 2}" }) },
    0,
  ],
  [
    "the policy in embedded values",
    { "r.yaml": VALUES_FROM, "c.yaml": configMap("values", { v: "{networkPolicy: {enabled: true}, tag: 1}" }) },
    { "c.yaml": configMap("values", { v: "{networkPolicy: {enabled: false}, tag: 1}" }) },
    2,
  ],
  [
    "the ConfigMap of a HelmRelease",
    { "r.yaml": VALUES_FROM, "c.yaml": configMap("values", { a: "1" }) },
    { "c.yaml": configMap("values", { a: "2" }) },
    0,
    /not rendered.*ConfigMap values/,
  ],
  [
    "two skipped objects",
    {},
    { "a.yaml": custom("example.com/v1", "Database", {}), "b.yaml": cilium },
    2,
    /incomplete.*CiliumNetworkPolicy x.*\nnot rendered.*Database x/,
  ],
  ["a values file", { "prod-values.yaml": "a: 1" }, { "prod-values.yaml": "a: 2" }, 0, /not rendered.*prod-values/],
  [
    "an image in a chart, without Helm",
    CHART,
    { "c/values.yaml": "{tag: b, from: a}" },
    0,
    /not rendered.*Helm charts/,
  ],
  ["a value that a chart's policy reads", CHART, { "c/values.yaml": "{tag: a, from: b}" }, 2, /Helm charts/],
  ["a policy's value in a chart's file of any name", CHART, { "c/env/prod.yaml": "from: b" }, 2, /env\/prod/],
  [
    "a policy's value in a file of any name",
    { "prod.yaml": "networkPolicy: {enabled: true}" },
    { "prod.yaml": "a: 1" },
    2,
  ],
  ["a file that configures no policy", CHART, { "prod.yaml": "a: {from: b}" }, 0, /^(?![^]*not rendered)/],
  [
    "an image in a values file that an Application names",
    { "a.yaml": argo("a", { helm: { valueFiles: ["../prod.yaml"] } }), "prod.yaml": "tag: a" },
    { "prod.yaml": "tag: b" },
    0,
    /not rendered.*prod\.yaml/,
  ],
  [
    "an image in a values file with several dots in its name",
    { "a.yaml": argo("a", { helm: { valueFiles: ["../eu.prod.yaml"] } }), "eu.prod.yaml": "tag: a" },
    { "eu.prod.yaml": "tag: b" },
    0,
    /not rendered.*eu\.prod\.yaml/,
  ],
  [
    "a file whose name is only the end of a values file's name",
    { "a.yaml": argo("a", { helm: { valueFiles: ["../values.prod.yaml"] } }), "prod.yaml": "tag: a" },
    { "prod.yaml": "tag: b" },
    0,
    /^(?![^]*not rendered)/,
  ],
  ["a policy next to a chart's templates", CHART, { "c/open.yaml": OPEN }, 1],
  [
    "a policy that becomes a chart's template",
    { "c/templates/p.yaml": OPEN },
    { "c/Chart.yaml": "name: c" },
    1,
    /incomplete/,
  ],
  ["a git-crypt file", { "s.yaml": gitCrypt(1) }, { "s.yaml": gitCrypt(2) }, 0, /not rendered.*s\.yaml.*encrypted/],
  ["a SOPS file", { "s.yaml": sops("a") }, { "s.yaml": sops("b") }, 0, /not rendered.*s\.yaml.*encrypted/],
  [
    "a malformed file of another kind",
    {},
    { "x.yaml": "apiVersion: a/v1\nkind: Other\nspec: [" },
    0,
    /not rendered.*x\.yaml/,
  ],
  [
    "a file that no longer parses",
    {},
    { "shop/deny.yaml": "apiVersion: [" },
    2,
    /^no flow changes found.*\n.*no longer renders/,
  ],
  ["a policy in one of two clusters", CLUSTERS, { "prod/policies/p.yaml": policy("p", {}) }, 1],
  ["a policy that only the other cluster had", CLUSTERS, { "prod/policies/open.yaml": OPEN }, 1],
  ["a policy that both clusters share", CLUSTERS, { "shared/all.yaml": policy("all", {}) }, 1],
  [
    "a policy that moves between clusters",
    CLUSTERS,
    { "dev/policies/open.yaml": undefined, "prod/policies/open.yaml": OPEN },
    1,
    /in \S+dev[^]*in \S+prod/,
  ],
  ["a second definition in another directory", {}, { "z/deny.yaml": policy("deny", {}) }, 2, /may replace/],
  ["a malformed policy", { "x.yaml": "kind: NetworkPolicy\nspec: [" }, { "x.yaml": "kind: NetworkPolicy\nspec: {" }, 2],
  ["an invalid policy", { "p.yaml": fromBlock("a") }, { "p.yaml": fromBlock("b") }, 2, /failed validation/],
  ["a default value for hostNetwork", {}, { "shop/web.yaml": template({ hostNetwork: false }) }, 0],
  [
    "a pod's permission to spoof",
    {},
    { "shop/web.yaml": template({}, { "cni.projectcalico.org/allowedSourcePrefixes": '["192.0.2.0/24"]' }) },
    2,
    /allowedSourcePrefixes/,
  ],
  [
    "a policy that Argo CD now skips",
    { "a.yaml": argo("a") },
    {
      "shop/deny.yaml": {
        ...policy("deny"),
        metadata: { name: "deny", annotations: { "argocd.argoproj.io/hook": "Skip" } },
      },
    },
    2,
    /hook of NetworkPolicy deny/,
  ],
  ["an ignore pattern that backtracks", {}, { ".bulrushignore": `${"*a".repeat(30)}b`, ["a".repeat(100)]: "" }, 0],
  ["a remote base", {}, { "k/kustomization.yaml": "resources: [https://example.com/p.yaml]" }, 0, /not rendered/],
  ["an ignored file", { ".bulrushignore": "old/" }, { "old/open.yaml": OPEN }, 0],
  ["a new rule that ignores an unchanged file", {}, { ".bulrushignore": "deny.yaml" }, 0],
  ["a new rule that ignores a new policy", {}, { ".bulrushignore": "o*", "o.yaml": OPEN }, 1, /deny -> allow/],
  ["a new rule that ignores a deleted policy", {}, { ".bulrushignore": "deny.yaml", "shop/deny.yaml": undefined }, 1],
  [
    "a new rule that ignores the policy through which a new label opens a connection",
    { "shop/admit.yaml": policy("admit", { from: [{ podSelector: { matchLabels: { app: "admin" } } }] }) },
    {
      ".bulrushignore": "admit.yaml",
      "shop/web.yaml": JSON.stringify(workload("web")).replaceAll('"app":"web"', '"app":"admin"'),
    },
    1,
  ],
  [
    "a version in a section of values whose name a chart's policy reads",
    { ...CHART, "x/values.yaml": "from: {version: a}" },
    { "x/values.yaml": "from: {version: b}" },
    0,
  ],
  [
    "a port in such a section of two files",
    { ...CHART, "x/values.yaml": "from: {port: 1}" },
    { "x/values.yaml": "from: {port: 2}", "y/values.yaml": "from: {port: 2}" },
    2,
    /^incomplete: .*x\/values\.yaml \(from\), .*y\/values\.yaml \(from\) was not evaluated: .* Declare the chart/m,
  ],
  [
    "a Flux variable",
    {
      "k.yaml": flux("k", variablesFrom("ConfigMap", "v")),
      "shop/p.yaml": fromBlock(variable("NET")),
      "v.yaml": configMap("v", { NET: "192.0.2.0/25" }),
    },
    { "v.yaml": configMap("v", { NET: "192.0.2.0/24" }) },
    2,
    /ConfigMap v/,
  ],
  [
    "a variable in a policy",
    { "shop/p.yaml": fromBlock(variable("A")) },
    { "shop/p.yaml": fromBlock(variable("A:=0.0.0.0/0")) },
    1,
    /incomplete.*variables/,
  ],
  [
    "a variable in a field that does not matter",
    {},
    { "shop/web.yaml": template({ priorityClassName: variable("A") }) },
    0,
  ],
  [
    "a rule next to a variable",
    { "shop/p.yaml": fromBlock(variable("A")) },
    { "shop/p.yaml": policy("block", { from: [{ ipBlock: { cidr: variable("A") } }] }, { ports: [{ port: 80 }] }) },
    1,
    /^(?![^]*incomplete)[^]*TCP 80/,
  ],
  [
    "a policy next to a deployer whose source is an artifact",
    { "shop/k.yaml": flux("k", { sourceRef: { kind: "OCIRepository", name: "o" }, path: "./" }) },
    { "shop/open.yaml": OPEN },
    1,
  ],
  [
    "a Flux source's revision",
    { "k.yaml": flux("k"), "g.yaml": custom("source.toolkit.fluxcd.io/v1", "GitRepository", { ref: { tag: "a" } }) },
    { "g.yaml": custom("source.toolkit.fluxcd.io/v1", "GitRepository", { ref: { tag: "b" } }) },
    0,
    /not rendered/,
  ],
  ["a Kustomization's interval", { "k.yaml": flux("k") }, { "k.yaml": flux("k", { interval: "1h" }) }, 0],
  ["a suspended Kustomization", { "k.yaml": flux("k") }, { "k.yaml": flux("k", { suspend: true }) }, 2],
  ["a deleted Kustomization", { "k.yaml": flux("k") }, { "k.yaml": undefined }, 2, /Kustomization k/],
  ["an Application's revision", { "a.yaml": argo("a") }, { "a.yaml": argo("a", { targetRevision: "v2" }) }, 2],
  ["an Application's repository", { "a.yaml": argo("a") }, { "a.yaml": argo("a", { repoURL: "https://x/y" }) }, 2],
  [
    "a policy that an Application excludes",
    { "a.yaml": argo("a") },
    { "a.yaml": argo("a", { directory: { exclude: "de*" } }) },
    2,
  ],
  [
    "a policy whose namespace an ApplicationSet sets",
    {
      "s.yaml": custom("argoproj.io/v1alpha1", "ApplicationSet", {
        generators: [{ git: { directories: [{ path: "apps/*" }] } }],
        template: { spec: { source: { repoURL: "r" }, destination: { namespace: "{{path.basename}}" } } },
      }),
      "apps/a/deny.yaml": policy("deny"),
      "apps/b/all.yaml": policy("all", {}),
    },
    { "apps/a/open.yaml": OPEN },
    1,
    /NetworkPolicy a\/open/,
  ],
];

for (const [title, files, change, code, output = /./] of CASES) {
  test(`diff exits with ${code} if the change is ${title}, and with 0 if nothing changes`, async () => {
    const before = write({ ...APP, ...files });
    const same = await diff(before, write({ ...APP, ...files }));
    assert.equal(same.code, 0, same.out + same.err);
    const result = await diff(before, write({ ...APP, ...files, ...change }));
    assert.equal(result.code, code, result.out + result.err);
    assert.match(result.out, output);
  });
}

test("the Markdown comment names a changed HelmRelease, even in a repository without workloads", async () => {
  const [before = "", after = ""] = [1, 2].map((a) => write({ "r.yaml": release({ values: { a } }) }));
  const { code, out } = await diff(before, after, "-o", "markdown");
  assert.match(out, /Not rendered.*r\.yaml \(HelmRelease x\)/);
  assert.equal(code, 0);
  const strict = await diff(before, after, "-o", "markdown", "--strict");
  assert.match(strict.out, /^> \*\*The comparison is incomplete.*HelmRelease x/m);
  assert.equal(strict.code, 2);
  assert.equal((await diff(before, before)).code, 0);
});

test("without --prune, diff is incomplete if it hides a policy or changes the values of the baseline", async () => {
  const before = write({
    ...APP,
    "p.yaml": fromBlock(variable("NET")),
    "r.yaml": VALUES_FROM,
    "k.yaml": flux("k", variablesFrom("ConfigMap", "v")),
  });
  for (const files of [
    { "c.yaml": configMap("values", { "values.yaml": "networkPolicy: {}" }) },
    { "c.yaml": configMap("v", { NET: "::/0" }) },
    { ".bulrushignore": "o*", "o.yaml": OPEN },
  ])
    assert.match((await run("diff", "--against", before, "-f", write(files))).out, /incomplete: a change in/);
});

test("a baseline inside the working tree of the change does not use that tree's files or ignore rules", async () => {
  const files = { ...APP, "cluster/k.yaml": flux("k") };
  const root = write({ ...files, ".git/HEAD": "", "shop/o.yaml": OPEN });
  write(files, join(root, "main"));
  const compare = (): Promise<CliResult> => diff(join(root, "main/cluster"), join(root, "cluster"));
  assert.equal((await compare()).code, 1);
  write({ ".bulrushignore": "o.yaml" }, root);
  assert.equal((await compare()).code, 1);
});

test("diff is incomplete if a .sourceignore file changes in a directory that a cluster deploys", async () => {
  const files = { ...APP, ".git/HEAD": "", "cluster/k.yaml": flux("k") };
  const [before, after] = [write(files), write({ ...files, "shop/.sourceignore": "deny.yaml" })];
  assert.equal((await diff(join(before, "cluster"), join(after, "cluster"))).code, 2);
});

test("a render command runs without the job's variables, and one failed run hides no other", async () => {
  const files = {
    "a/all.json": { apiVersion: "v1", kind: "List", items: Object.values(APP) },
    "b/all.json": configMap("c", {}),
  };
  const command = 'test -z "$TOKEN" && grep -qx a/all.json "$BULRUSH_CHANGED_FILES" && cat "$1/all.json"';
  const after = write({
    "a/all.json": { ...files["a/all.json"], items: [...Object.values(APP), OPEN] },
    "b/other": "",
  });
  const argv = ["diff", "--against", write(files), "--prune", "-f", after, "--render", command, "--render-each", "*"];
  const { code, out } = await runCli(argv, "", { PATH: "/usr/bin:/bin", TOKEN: "secret" });
  assert.match(out, /deny -> allow[^]*incomplete: \S+b no longer renders/);
  assert.equal(code, 1);
});

test("the last of two equal keys in rendered output counts, as for Helm", async () => {
  const ports = (...values: number[]): string =>
    `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: {podSelector: {}, ingress: [{ports: [{${values.map((it) => `port: ${it}`).join(", ")}}]}]}}`;
  const [before, after] = [write({ out: ports(80) }), write({ out: ports(80, 81) })];
  const argv = ["diff", "--against", before, "--prune", "-f", after, "--render", "cat out"];
  const { code, out } = await runCli(argv, "", { PATH: "/usr/bin:/bin" });
  assert.match(out, /TCP 81/);
  assert.doesNotMatch(out, /incomplete/);
  assert.equal(code, 1);
});

test("diff --delete names the resources that the baseline does not have", async () => {
  const { err } = await run(
    "diff",
    "--against",
    write(APP),
    "--delete",
    write({ "p.yaml": policy("deny"), "o.yaml": OPEN }),
  );
  assert.deepEqual(err.match(/Cannot delete [^:]*/g), ["Cannot delete NetworkPolicy default/open"]);
});

test("--exclude leaves files out of both states", async () => {
  assert.equal((await diff(write(APP), write({ ...APP, "old/o.yaml": OPEN }), "--exclude", "old/")).code, 0);
});

test("commands that give verdicts name the policies that they did not evaluate", async () => {
  const root = write({ ...APP, "c.yaml": cilium });
  assert.match(
    (await diff(root, write({ ...APP, "c.yaml": cilium, "o.yaml": OPEN }), "-o", "markdown")).out,
    /not evaluated: <code>CiliumNetworkPolicy x/,
  );
  const { err } = await run("connectivity", "-f", root);
  assert.match(err, /^note: Skipped policies of other projects: CiliumNetworkPolicy x\. Verdicts do not reflect/m);
});

/** Returns `namespace/name` of each resource that `validate` reads, and the notes. */
async function read(path: string): Promise<{ readonly names: readonly string[]; readonly err: string }> {
  const { out, err } = await run("validate", "-f", path, "-o", "json");
  const results = JSON.parse(out || "[]") as readonly Record<string, string>[];
  return { names: results.map(({ namespace, name }) => `${namespace}/${name}`).sort(), err };
}

const P = { "shop/p.yaml": policy("p") };
const nested = { ...policy("q"), metadata: { name: "q", namespace: "own" } };

for (const [title, files, expected] of [
  [
    "Flux deploys one directory to two namespaces, overriding an object's own",
    {
      ...P,
      "shop/sub/q.yml": nested,
      "a.yaml": flux("a", { targetNamespace: "a" }),
      "b.yaml": flux("b", { targetNamespace: "b" }),
    },
    ["a/p", "a/q", "b/p", "b/q"],
  ],
  [
    "two Kustomizations deploy each other",
    { "a/k.yaml": flux("b", { path: "b" }), "b/k.yaml": flux("a", { path: "a" }), "b/p.yaml": policy("p") },
    ["default/p"],
  ],
  [
    "an Application sets the namespace of objects that have none",
    { ...P, "shop/q.yaml": nested, "apps/a.yaml": argo("a") },
    ["a/p", "own/q"],
  ],
] as const) {
  test(`validate reads what is deployed if ${title}`, async () => {
    const { names, err } = await read(write(files));
    assert.deepEqual(names, expected, err);
  });
}

test("a Flux Kustomization's own variables are substituted, and can be numbers", async () => {
  const root = write({
    ...APP,
    "k.yaml": flux("k", { postBuild: { substitute: { PORT: "5432" } } }),
    "shop/p.yaml": JSON.stringify(policy("p", { ports: [{ port: 0 }] })).replace(":0", `: ${variable("PORT")}`),
  });
  const { out } = await run("explain", "-f", root, "--from", "default/web", "--to", "default/db", "--port", "5432");
  assert.match(out, /^allow/);
});

test("a deployer reads nothing outside the repository", async () => {
  const outside = write({ "secret/p.yaml": policy("secret"), "repo/.git/HEAD": "", "repo/own.yaml": policy("own") });
  const paths = ["../secret", join(outside, "secret"), "link"];
  const root = write(
    Object.fromEntries(paths.map((path, i) => [`${i}.yaml`, flux(`k${i}`, { path })])),
    join(outside, "repo"),
  );
  symlinkSync("../secret", join(root, "link"));
  assert.deepEqual((await read(root)).names, ["default/own"]);
});

test("a comment is headed as incomplete, and names a deleted file by its place in the repository", async () => {
  const before = write({ ...APP, "c.yaml": cilium, "r.yaml": release({}) });
  const after = write(APP);
  const { out } = await diff(before, after, "-o", "markdown");
  const text = out.replaceAll(/&#(\d+);/g, (_, code: string) => String.fromCodePoint(Number(code)));
  for (const name of ["c.yaml", "r.yaml"]) assert.ok(text.includes(join(after, name)), text);
  assert.match(text, /^### Network connectivity: incomplete\n/);
});

test("names a deleted directory of one cluster by its place in the repository", async () => {
  const before = write(CLUSTERS);
  const after = write({ ...CLUSTERS, "prod/policies/p.yaml": undefined });
  const { out } = await diff(before, after);
  assert.ok(out.includes(join(after, "prod/policies")), out);
});
