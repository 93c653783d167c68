import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli, spawnCli } from "../testing/run-cli.ts";

const root = tempDirectory();
const V3 = "projectcalico.org/v3";

function policy(name: string, namespace: string, labels: object = {}): string {
  return JSON.stringify({
    apiVersion: V3,
    kind: "NetworkPolicy",
    metadata: { name, namespace, labels },
    spec: { order: 5, selector: "app == 'web'", ingress: [{ action: "Allow", protocol: "TCP" }] },
  });
}

function tier(name: string, order = 7): string {
  return JSON.stringify({ apiVersion: V3, kind: "Tier", metadata: { name }, spec: { order } });
}

class Store {
  readonly directory: string;

  constructor(files: Readonly<Record<string, string>> = {}) {
    this.directory = mkdtempSync(join(root, "d"));
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.directory, name)), { recursive: true });
      writeFileSync(join(this.directory, name), text);
    }
  }

  run(argv: readonly string[], input = ""): Promise<CliResult> {
    return runCli(argv, input, { BULRUSH_DATASTORE_DIR: this.directory });
  }

  read(name: string): string {
    return readFileSync(join(this.directory, name), "utf8");
  }
}

test("delete names the file that a resource shares with others", async () => {
  const store = new Store({ "a.yaml": `${policy("x", "default")}\n...\n---\n${policy("y", "default")}\n` });
  assert.deepEqual(await store.run(["delete", "np", "x"]), {
    code: 1,
    out: "",
    err: 'error: networkpolicies/default/x: Cannot change NetworkPolicy default/x: "a.yaml" also contains other objects. Edit that file, or move the resource to a file of its own\n',
  });
});

test("get escapes control characters and prints each resource on one line", async () => {
  const manifest = JSON.parse(policy("x", "default")) as { readonly spec: object };
  const withControlCharacters = { ...manifest, spec: { ...manifest.spec, selector: "app == '\u001b[31m\nw'" } };
  const store = new Store({ "b.json": JSON.stringify(withControlCharacters) });
  assert.equal(
    (await store.run(["get", "np"])).out.split("\n")[1],
    String.raw`x      default   5       Ingress   app == '\u001b[31m\u000aw'`,
  );
});

test("get prints a table for one namespace or all namespaces", async () => {
  const store = new Store({ "a.json": policy("web", "shop"), "b.json": policy("x", "default") });
  assert.deepEqual(await store.run(["get", "np"]), {
    code: 0,
    out: "NAME   TIER      ORDER   TYPES     SELECTOR\nx      default   5       Ingress   app == 'web'\n",
    err: "",
  });
  assert.equal(
    (await store.run(["get", "networkpolicies", "-A"])).out,
    [
      "NAMESPACE   NAME   TIER      ORDER   TYPES     SELECTOR",
      "default     x      default   5       Ingress   app == 'web'",
      "shop        web    default   5       Ingress   app == 'web'",
      "",
    ].join("\n"),
  );
});

test("get includes built-in resources and prints a heading for each kind", async () => {
  const { out } = await new Store({ "a.json": tier("t") }).run(["get", "tiers,clusterinformations"]);
  assert.equal(
    out,
    [
      "# tiers",
      "NAME            ORDER      DEFAULT",
      "default         1000000    Deny",
      "kube-admin      1000       Pass",
      "kube-baseline   10000000   Pass",
      "t               7          Deny",
      "",
      "# clusterinformations",
      "NAME      READY   VERSION   TYPE",
      "default   true",
      "",
    ].join("\n"),
  );
});

test("get prints the valid resources, reports malformed files and exits with 1", async () => {
  const store = new Store({
    "a.json": policy("a", "s"),
    "b.yaml": "apiVersion: projectcalico.org/v3\nkind: {",
    "c.json": JSON.stringify({ apiVersion: "projectcalico.org/v3", kind: "NetworkPolicy", metadata: { name: 7 } }),
  });
  const { code, out, err } = await store.run(["get", "np", "-A", "-o", "name"]);
  assert.deepEqual([code, out], [1, "networkpolicies/s/a\n"]);
  assert.match(err, /^error: b\.yaml:\d+: .*\nerror: c\.json.*\n$/);
  // A malformed NetworkPolicy does not affect listing tiers, but an unparsable file could contain any kind.
  const tiers = await store.run(["get", "tiers"]);
  assert.equal(tiers.code, 1);
  assert.match(tiers.err, /^error: b\.yaml:\d+: .*\n$/);
});

test("get selects by labels and prints names", async () => {
  const store = new Store({ "a.json": policy("a", "s", { x: "1" }), "b.json": policy("b", "s", { x: "2" }) });
  const names = async (selector: string): Promise<string> =>
    (await store.run(["get", "np", "-A", "-l", selector, "-o", "name"])).out;
  assert.equal(await names("x=1"), "networkpolicies/s/a\n");
  assert.equal(await names("has(x) && x != '1'"), "networkpolicies/s/b\n");
});

test("get prints a single resource as an object and several as a List that apply accepts", async () => {
  const store = new Store({ "a.json": policy("a", "s"), "b.json": policy("b", "s") });
  const single = JSON.parse((await store.run(["get", "np", "a", "-n", "s", "-o", "json"])).out) as { kind: string };
  assert.equal(single.kind, "NetworkPolicy");
  const yaml = (await store.run(["get", "np", "a", "b", "-n", "s", "-o", "yaml"])).out;
  assert.match(yaml, /^apiVersion: v1\nkind: List\n/);
  const { code, out } = await store.run(["apply", "-f", "-"], yaml);
  assert.deepEqual([code, out], [0, "networkpolicies/s/a unchanged\nnetworkpolicies/s/b unchanged\n"]);
});

test("get --export omits server-managed metadata", async () => {
  const store = new Store({
    "a.json": JSON.stringify({ ...JSON.parse(tier("t")), metadata: { name: "t", uid: "u" } }),
  });
  const { out } = await store.run(["get", "tier", "t", "-o", "json", "--export"]);
  assert.deepEqual((JSON.parse(out) as { metadata: object }).metadata, { name: "t" });
});

const failures: readonly [title: string, argv: string[], code: number, err: RegExp][] = [
  [
    "get of a missing resource",
    ["get", "np", "x", "-n", "s"],
    1,
    /^error: NetworkPolicy x not found in namespace s; see also the kind networkpolicies\.networking\.k8s\.io\n/,
  ],
  [
    "delete of a missing resource whose kind also exists in another API group",
    ["delete", "networkpolicy", "x", "-n", "s"],
    1,
    /does not exist; see also the kind networkpolicies\.networking\.k8s\.io\n$/,
  ],
  ["get of a missing cluster-scoped resource", ["get", "tier", "x"], 1, /^error: Tier x not found\n/],
  ["get of a kind with no resources", ["get", "pods"], 0, /^No resources found\n$/],
  [
    "get of an empty kind whose plural also exists in another API group",
    ["get", "nodes"],
    0,
    /^No resources found; see also the kind nodes\.v1\n$/,
  ],
  ["get without a kind", ["get"], 2, /^error: Specify a kind/],
  ["get of an unknown kind", ["get", "teirs"], 2, /did you mean tiers\?/],
  ["get with names and several kinds", ["get", "tiers,gnp", "x"], 2, /one kind/],
  ["get of a name in all namespaces", ["get", "np", "x", "-A"], 2, /-A cannot be used with names/],
  ["delete of a missing resource", ["delete", "tier", "x"], 1, /^error: tiers\/x: Tier x does not exist\n$/],
  ["delete without names", ["delete", "tier"], 2, /names/],
  ["delete of a built-in tier", ["delete", "tier", "default"], 1, /is built in.*; --force/],
  ["delete of ClusterInformation", ["delete", "clusterinfo", "default"], 1, /agents apply no changes/],
  ["apply without a path", ["apply"], 2, /'-f, --file <PATH>' not specified/],
];
for (const [title, argv, code, err] of failures) {
  test(`reports the exit code and reason for ${title}`, async () => {
    const result = await new Store().run(argv);
    assert.equal(result.code, code, result.err);
    assert.match(result.err, err);
  });
}

test("reports the missing setting when the datastore configuration is incomplete", async () => {
  const { code, err } = await runCli(["get", "tiers"], "", { DATASTORE_TYPE: "file" });
  assert.deepEqual([code, err], [1, 'error: DATASTORE_TYPE is "file" but BULRUSH_DATASTORE_DIR is not set\n']);
});

test("apply reports each resource as created, unchanged or configured", async () => {
  const store = new Store();
  const manifest = (order: number): string => `${tier("t", order)}\n---\n${policy("web", "shop")}`;
  const apply = async (order: number): Promise<string> => (await store.run(["apply", "-f", "-"], manifest(order))).out;
  assert.equal(await apply(1), "tiers/t created\nnetworkpolicies/shop/web created\n");
  assert.equal(await apply(1), "tiers/t unchanged\nnetworkpolicies/shop/web unchanged\n");
  assert.equal(await apply(2), "tiers/t configured\nnetworkpolicies/shop/web unchanged\n");
  assert.match(store.read("tiers/t.yaml"), /order: 2/);
  assert.match(store.read("networkpolicies/shop.web.yaml"), /selector: app == 'web'/);
});

test("apply --dry-run prints the planned changes without writing", async () => {
  const store = new Store({ "a.json": tier("a") });
  const { code, out } = await store.run(["apply", "-f", "-", "--dry-run"], `${tier("a", 9)}\n---\n${tier("b")}`);
  assert.deepEqual([code, out], [0, "tiers/a configured (dry run)\ntiers/b created (dry run)\n"]);
  assert.deepEqual([store.read("a.json"), readdirSync(store.directory)], [tier("a"), ["a.json"]]);
});

test("apply writes nothing and names the field when a resource is invalid", async () => {
  const store = new Store();
  const bad = policy("bad", "shop").replace("app == 'web'", "app = = 1");
  const { code, out, err } = await store.run(["apply", "-f", "-"], `${tier("t")}\n---\n${bad}`);
  assert.deepEqual([code, out, readdirSync(store.directory)], [1, "", []]);
  assert.match(err, /^error: -:3 \(document 2\): NetworkPolicy shop\/bad: spec\.selector: /);
  assert.match(err, /error: 1 of 2 resources are invalid: nothing was written\n$/);
});

test("apply does not overwrite a resource that was modified after it was read", async () => {
  const store = new Store({ "a.json": tier("a", 1), "b.json": tier("b", 1) });
  const read = (await store.run(["get", "tiers", "-l", "!x", "-o", "yaml"])).out;
  writeFileSync(join(store.directory, "a.json"), tier("a", 99));
  const { code, out, err } = await store.run(["apply", "-f", "-"], read.replaceAll("order: 1\n", "order: 2\n"));
  assert.deepEqual([code, out, store.read("b.json")], [1, "", tier("b", 1)]);
  assert.match(err, /^error: tiers\/a: .* modified since it was read \(.*resourceVersion.*\n.*nothing was written/m);
  assert.equal(store.read("a.json"), tier("a", 99));
});

test("apply -o json prints the refused resources with an error code", async () => {
  const store = new Store({ "a.json": tier("a", 1) });
  const stale = JSON.stringify({ ...JSON.parse(tier("a", 2)), metadata: { name: "a", resourceVersion: "old" } });
  const { code, out } = await store.run(["apply", "-f", "-", "-o", "json"], `${stale}\n---\n${tier("b")}`);
  assert.equal(code, 1);
  const [first, second] = JSON.parse(out) as Record<string, string>[];
  assert.deepEqual([first?.["action"], first?.["code"], second], ["failed", "DATASTORE_CONFLICT", undefined]);
});

test("delete removes by name and by manifest, policies before their tier", async () => {
  const inTier = JSON.parse(policy("web", "shop")) as { spec: object };
  const policyText = JSON.stringify({ ...inTier, spec: { ...inTier.spec, tier: "t" } });
  const store = new Store({ "t.json": tier("t"), "web.json": policyText, "other.json": tier("other") });
  const rejected = await store.run(["delete", "tier", "t"]);
  assert.deepEqual([rejected.code, rejected.out], [1, ""]);
  assert.match(rejected.err, /tiers\/t: Tier t still has 1 policy.*; --force/);
  const { code, out } = await store.run(["delete", "-f", "-"], `${tier("t")}\n---\n${policyText}`);
  assert.deepEqual([code, out], [0, "networkpolicies/shop/web deleted\ntiers/t deleted\n"]);
  assert.deepEqual(readdirSync(store.directory), ["other.json"]);
  const again = await store.run(["delete", "tier", "t", "other", "--ignore-not-found"]);
  assert.deepEqual([again.code, again.out], [0, "tiers/t absent\ntiers/other deleted\n"]);
  assert.deepEqual(readdirSync(store.directory), []);
});

test("initialize creates ClusterInformation in a file datastore and is idempotent", async () => {
  const store = new Store();
  const { code, out } = await store.run(["initialize", "--cluster-type", "bare"]);
  assert.equal(code, 0);
  assert.match(out, /^The datastore is initialized, cluster [0-9a-f]{32}, ready\n$/);
  assert.equal((await store.run(["initialize"])).out, out);
  assert.match(store.read("clusterinformations/default.yaml"), /clusterType: bare/);
});

test("the bulrushctl executable applies a resource from standard input", async () => {
  const store = new Store();
  const env = { BULRUSH_DATASTORE_DIR: store.directory };
  const applied = await spawnCli(["apply", "-f", "-"], tier("t"), env);
  assert.deepEqual(applied, { code: 0, out: "tiers/t created\n", err: "" });
  const { code, out } = await runCli(["get", "tier", "t", "-o", "name"], "", env);
  assert.deepEqual([code, out], [0, "tiers/t\n"]);
});

test("apply refuses manifests that exceed the budget together with the stored objects", async () => {
  const feed = (name: string, count: number, namespace = "shop"): string => {
    const nets = Array.from({ length: count }, (_, i) => `10.0.${i}.0/24`);
    return JSON.stringify({ apiVersion: V3, kind: "NetworkSet", metadata: { name, namespace }, spec: { nets } });
  };
  const { directory } = new Store({ "old.yaml": feed("old", 8) });
  const apply = (input: string, addresses = 10) =>
    runCli(["apply", "-f", "-"], input, { BULRUSH_DATASTORE_DIR: directory, BULRUSH_BUDGET: `addresses=${addresses}` });
  const refused = await apply(feed("new", 3));
  assert.match(refused.err, /NetworkSet shop\/new: Namespace shop would exceed its budget, with 11 of 10 addresses/);
  assert.deepEqual([refused.code, readdirSync(directory)], [1, ["old.yaml"]]);
  assert.equal((await apply(feed("new", 3, "other"))).code, 0);
  assert.equal((await apply(`${feed("new", 3)}\n---\n${feed("old", 7)}`)).code, 0);
  assert.equal((await apply(feed("new", 2), 5)).code, 0, "a namespace that is over its budget can shrink");
});
