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
  ["a UTF-16 policy in a hidden file", {}, { ".p.yaml": Buffer.from(`\ufeff${JSON.stringify(OPEN)}`, "utf16le") }, 2],
  ["files of other tools", {}, { ".github/ci.yml": "on: [", "tsconfig.json": "{ // a\n[", ".git/p.yaml": OPEN }, 0],
  [
    "harmless kinds",
    {},
    { "c.yaml": configMap("c", {}), "r.yaml": custom("rbac.authorization.k8s.io/v1", "Role", {}) },
    0,
  ],
  ["a deleted Cilium policy", { "c.yaml": cilium }, { "c.yaml": undefined }, 2, /c\.yaml \(CiliumNetworkPolicy x\)/],
  ["a moved Cilium policy", { "c.yaml": cilium }, { "c.yaml": undefined, "d.yaml": cilium }, 0],
  ["a HelmRelease", { "r.yaml": release({ values: { on: true } }) }, { "r.yaml": release({}) }, 2, /HelmRelease x/],
  [
    "the ConfigMap of a HelmRelease",
    { "r.yaml": VALUES_FROM, "c.yaml": configMap("values", { a: "1" }) },
    { "c.yaml": configMap("values", { a: "2" }) },
    2,
    /ConfigMap values/,
  ],
  [
    "two skipped objects",
    {},
    { "a.yaml": custom("example.com/v1", "Database", {}), "b.yaml": cilium },
    2,
    /Database x[^]*CiliumNetworkPolicy x/,
  ],
  ["a values file", { "prod-values.yaml": "a: 1" }, { "prod-values.yaml": "a: 2" }, 2, /prod-values\.yaml/],
  ["any file of a chart", { "c/Chart.yaml": "name: c" }, { "c/templates/p.txt": "x" }, 2, /Helm charts/],
  ["a git-crypt file", { "s.yaml": gitCrypt(1) }, { "s.yaml": gitCrypt(2) }, 2, /s\.yaml.*encrypted/],
  ["a SOPS file", { "s.yaml": sops("a") }, { "s.yaml": sops("b") }, 2, /s\.yaml.*encrypted/],
  ["a malformed file of another kind", {}, { "x.yaml": "apiVersion: a/v1\nkind: Other\nspec: [" }, 2, /x\.yaml/],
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
  [
    "a glob that expands without end",
    {},
    { "a.yaml": argo("a", { directory: { include: "{1..99999999}" } }) },
    1,
    /incomplete.*Application a/,
  ],
  ["an ignore pattern that backtracks", {}, { ".bulrushignore": `${"*a".repeat(30)}b`, ["a".repeat(100)]: "" }, 0],
  ["a remote base", {}, { "k/kustomization.yaml": "resources: [https://example.com/p.yaml]" }, 2, /remote/],
  ["an ignored file", { ".bulrushignore": "old/" }, { "old/open.yaml": OPEN }, 0],
  ["a new rule that ignores an unchanged file", {}, { ".bulrushignore": "deny.yaml" }, 0],
  ["a new rule that ignores a new policy", {}, { ".bulrushignore": "o*", "o.yaml": OPEN }, 2, /o\.yaml.*bulrushignore/],
  ["a new rule that ignores a deleted policy", {}, { ".bulrushignore": "deny.yaml", "shop/deny.yaml": undefined }, 2],
  [
    "a Flux variable",
    {
      "k.yaml": flux("k", variablesFrom("ConfigMap", "v")),
      "shop/p.yaml": fromBlock(variable("NET")),
      "v.yaml": configMap("v", { NET: "192.0.2.0/25" }),
    },
    { "v.yaml": configMap("v", { NET: "192.0.2.0/24" }) },
    1,
    /192\.0\.2\./,
  ],
  [
    "a policy with an encrypted variable",
    { "k.yaml": flux("k", variablesFrom("Secret", "x")), "s.yaml": sops("a") },
    { "shop/p.yaml": fromBlock(variable("NET:=192.0.2.0/24")) },
    2,
    /p\.yaml \(NetworkPolicy block\).*unknown variables/,
  ],
  [
    "the ExternalSecret from which Flux takes variables",
    {
      "k.yaml": flux("k", variablesFrom("Secret", "x")),
      "e.yaml": custom("external-secrets.io/v1", "ExternalSecret", { a: 1 }),
    },
    { "e.yaml": custom("external-secrets.io/v1", "ExternalSecret", { a: 2 }) },
    2,
    /ExternalSecret x/,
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
    2,
  ],
  ["a Kustomization's interval", { "k.yaml": flux("k") }, { "k.yaml": flux("k", { interval: "1h" }) }, 0],
  ["a suspended Kustomization", { "k.yaml": flux("k") }, { "k.yaml": flux("k", { suspend: true }) }, 2],
  ["a deleted Kustomization", { "k.yaml": flux("k") }, { "k.yaml": undefined }, 2, /no longer deployed/],
  ["an Application's revision", { "a.yaml": argo("a") }, { "a.yaml": argo("a", { targetRevision: "v2" }) }, 2],
  ["an Application's repository", { "a.yaml": argo("a") }, { "a.yaml": argo("a", { repoURL: "https://x/y" }) }, 2],
  [
    "a policy that an Application excludes",
    { "a.yaml": argo("a") },
    { "a.yaml": argo("a", { directory: { exclude: "de*" } }) },
    1,
  ],
  [
    "a file that a Helm Application names",
    {
      "a.yaml": argo("a", { path: undefined, chart: "c", helm: { valueFiles: ["$v/env/prod.yaml"] } }),
      "env/prod.yaml": "a: 1",
    },
    { "env/prod.yaml": "a: 2" },
    2,
    /Application a/,
  ],
  [
    "a policy whose namespace an ApplicationSet sets",
    {
      "s.yaml": custom("argoproj.io/v1alpha1", "ApplicationSet", {
        generators: [{ git: { directories: [{ path: "apps/*" }] } }],
      }),
      "apps/a/c.yaml": configMap("c", {}),
    },
    { "apps/a/open.yaml": OPEN },
    2,
    /NetworkPolicy open.*ApplicationSet/,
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
  assert.match(out, /incomplete[^]*r\.yaml \(HelmRelease x\)/);
  assert.equal(code, 2);
  assert.equal((await diff(before, before)).code, 0);
});

test("without --prune, diff is incomplete if it hides a policy or changes the values of the baseline", async () => {
  const before = write({ ...APP, "r.yaml": VALUES_FROM, "k.yaml": flux("k", variablesFrom("ConfigMap", "v")) });
  for (const files of [
    { "c.yaml": configMap("values", {}) },
    { "c.yaml": configMap("v", {}) },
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
  assert.equal((await compare()).code, 2);
});

test("diff reads the .sourceignore files that are outside the directory of a cluster", async () => {
  const files = { ...APP, ".git/HEAD": "", "cluster/k.yaml": flux("k") };
  for (const [change, code] of [
    [{ "shop/.sourceignore": "deny.yaml" }, 1],
    [{ ".sourceignore": "patch.yaml" }, 2],
  ] as const)
    assert.equal(
      (await diff(join(write(files), "cluster"), join(write({ ...files, ...change }), "cluster"))).code,
      code,
    );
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
  assert.match((await diff(root, root, "-o", "markdown")).out, /not evaluated: <code>CiliumNetworkPolicy x/);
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
    "a Kustomization that deploys itself passes variables to a nested one",
    {
      ...P,
      "root/self.yaml": flux("self", { path: "root" }),
      "root/apps.yaml": flux("apps", { path: "apps", postBuild: { substitute: { NS: "a" } } }),
      "apps/k.yaml": flux("k", { targetNamespace: `${variable("NS")}-${variable("OTHER:=b")}` }),
    },
    ["a-b/p"],
  ],
  [
    "two Kustomizations deploy each other",
    { "a/k.yaml": flux("b", { path: "b" }), "b/k.yaml": flux("a", { path: "a" }), "b/p.yaml": policy("p") },
    ["default/p"],
  ],
  [
    "a Kustomization takes its variables from a ConfigMap that a later one deploys",
    {
      "shop/p.yaml": policy(variable("NAME")),
      "a.yaml": flux("a", variablesFrom("ConfigMap", "v")),
      "b.yaml": flux("b", { path: "vars" }),
      "vars/v.yaml": configMap("v", { NAME: "p" }),
    },
    ["default/p"],
  ],
  [
    "an app of apps sets the namespace of objects that have none",
    {
      ...P,
      "shop/q.yaml": nested,
      "shop/sub/r.yaml": policy("r"),
      "apps/root.yaml": argo("root", { path: "apps" }),
      "apps/a.yaml": argo("a", { repoURL: "git@example.com:r" }),
      "apps/b.yaml": argo("b", { directory: { recurse: true, include: "{*r.yaml,x.yaml}" } }),
    },
    ["a/p", "b/r", "own/q"],
  ],
  [
    "an Application of another repository names a directory that also exists in this one",
    {
      ...P,
      ".git/config": '[remote "origin"]\n\turl = git@example.com:r.git\n',
      "a.yaml": argo("a"),
      "b.yaml": argo("b", { repoURL: "https://example.com/other" }),
    },
    ["a/p"],
  ],
  [
    "only the main working tree knows the repository's URL",
    {
      ...P,
      ".git": "gitdir: .main/worktrees/this\n",
      ".main/worktrees/this/commondir": "../..\n",
      ".main/config": '[remote "origin"]\n\turl = git@example.com:r.git\n',
      "a.yaml": argo("a"),
      "b.yaml": argo("b", { repoURL: "https://example.com/other" }),
    },
    ["a/p"],
  ],
] as const) {
  test(`validate reads what is deployed if ${title}`, async () => {
    const { names, err } = await read(write(files));
    assert.deepEqual(names, expected, err);
  });
}

test("Flux substitutes a number, and leaves an object alone that disables substitution", async () => {
  const disabled = { "kustomize.toolkit.fluxcd.io/substitute": "disabled" };
  const ports = policy("p", { ports: [{ port: variable("PORT") }] });
  const files = { ...APP, "k.yaml": flux("k", { postBuild: { substitute: { PORT: "5432" } } }) };
  const flow = ["--from", "default/web", "--to", "default/db", "--port", "5432"];
  for (const [annotations, verdict] of [
    [{}, /^allow/],
    [disabled, /^deny/],
  ] as const) {
    const root = write({ ...files, "shop/p.yaml": { ...ports, metadata: { name: "p", annotations } } });
    assert.match((await run("explain", "-f", root, ...flow)).out, verdict);
  }
});

test("a deployer reads nothing outside the repository", async () => {
  const outside = write({ "secret/p.yaml": policy("secret"), "repo/.git/HEAD": "", "repo/own.yaml": policy("own") });
  const paths = ["../secret", join(outside, "secret"), "link", "files"];
  const root = write(
    Object.fromEntries(paths.map((path, i) => [`${i}.yaml`, flux(`k${i}`, { path })])),
    join(outside, "repo"),
  );
  mkdirSync(join(root, "files"));
  symlinkSync("../secret", join(root, "link"));
  symlinkSync("../../secret/p.yaml", join(root, "files/p.yaml"));
  assert.deepEqual((await read(root)).names, ["default/own"]);
});
