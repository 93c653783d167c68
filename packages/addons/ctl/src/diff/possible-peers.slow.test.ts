/** Each case changes one thing in a repository that lacks the peers, and lists the changes that a reviewer must see. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const V3 = "projectcalico.org/v3";
const root = tempDirectory();
let files = 0;

function manifest(items: readonly object[]): string {
  const path = join(root, `${files++}.json`);
  writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  return path;
}

const object = (apiVersion: string, kind: string, metadata: object, spec?: object): object => ({
  apiVersion,
  kind,
  metadata,
  spec,
});
const labels = (matchLabels: object): object => ({ matchLabels });
const deployment = (name: string, extra: object = {}): object =>
  object(
    "apps/v1",
    "Deployment",
    { name, namespace: "shop" },
    {
      selector: labels({ app: name }),
      template: { metadata: { labels: { app: name, ...extra } }, spec: { containers: [{ name: "c" }] } },
    },
  );
const policy = (name: string, spec: object, namespace = "shop"): object =>
  object("networking.k8s.io/v1", "NetworkPolicy", { name, namespace }, { podSelector: {}, ...spec });
const toDb = (...ingress: object[]): object => policy("db", { podSelector: labels({ app: "db" }), ingress });
const from = (...peers: object[]): object => ({ from: peers, ports: [{ port: 5432 }] });
const egress = (...rules: object[]): object =>
  policy("egress", { podSelector: labels({ app: "db" }), policyTypes: ["Egress"], egress: rules });
const global = (spec: object): object => object(V3, "GlobalNetworkPolicy", { name: "g" }, spec);
const namespace = (name: string, own: object): object => object("v1", "Namespace", { name, labels: own });
const named = (name: string): object => ({ namespaceSelector: labels({ "kubernetes.io/metadata.name": name }) });
const anyOf = (key: string, operator: string, ...values: string[]): object => ({
  matchExpressions: [{ key, operator, values }],
});

const DB = deployment("db");
const OPS = { namespaceSelector: labels({ team: "ops" }) };
const DNS = {
  to: [{ ...named("kube-system"), podSelector: labels({ "k8s-app": "kube-dns" }) }],
  ports: [{ port: 53, protocol: "UDP" }],
};
const CLIENTS = Array.from({ length: 40 }, (_, i) => from({ podSelector: labels({ [`client-${i}`]: "true" }) }));
const HOST = { selector: "has(host)", ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [443] } }] };
const service = (app: string): object =>
  object(
    "v1",
    "Service",
    { name: "api", namespace: "pay" },
    { selector: { app }, ports: [{ port: 80, targetPort: 8080 }] },
  );
const toService = (name: string): object =>
  object(
    V3,
    "NetworkPolicy",
    { name: "p", namespace: "shop" },
    {
      selector: "app == 'db'",
      egress: [{ action: "Allow", destination: { services: { name, namespace: "pay" } } }],
    },
  );
const fromSelector = (selector: string): object =>
  global({
    selector: "app == 'db' && projectcalico.org/namespace == 'shop'",
    ingress: [{ action: "Allow", source: { selector } }],
  });

const CASES: readonly (readonly [
  title: string,
  same: object[],
  before: object[],
  after: object[],
  changes: string[],
])[] = [
  [
    "a namespace selector",
    [DB],
    [toDb()],
    [toDb(from(OPS))],
    ["+ any pod in a namespace with team=ops -> shop/db  TCP 5432"],
  ],
  [
    "every other namespace",
    [DB],
    [toDb()],
    [toDb(from({ namespaceSelector: anyOf("kubernetes.io/metadata.name", "NotIn", "shop") }))],
    ["+ any pod in any other namespace -> shop/db  TCP 5432"],
  ],
  [
    "each new value of a selector",
    [DB],
    [toDb(from({ podSelector: anyOf("app", "In", "a") }))],
    [toDb(from({ podSelector: anyOf("app", "In", "a", "b", "c") }))],
    ["b", "c"].map((app) => `+ any pod with app=${app} in namespace shop -> shop/db  TCP 5432`),
  ],
  [
    "one peer that is split in two",
    [DB],
    [toDb(from({ ...named("mon"), podSelector: labels({ app: "prom" }) }))],
    [toDb(from(named("mon"), { podSelector: labels({ app: "prom" }) }))],
    [
      "+ any pod in namespace mon -> shop/db  TCP 5432",
      "+ any pod with app=prom in namespace shop -> shop/db  TCP 5432",
    ],
  ],
  [
    "a repository without workloads",
    [],
    [toDb()],
    [toDb(from(OPS))],
    ["+ any pod in a namespace with team=ops -> any pod with app=db in namespace shop  TCP 5432"],
  ],
  [
    "the label of a Namespace",
    [DB, toDb(from(OPS))],
    [namespace("tools", {})],
    [namespace("tools", { team: "ops" })],
    ["+ any pod in namespace tools -> shop/db  TCP 5432"],
  ],
  [
    "a pod label that matters only with a namespace label",
    [
      global({
        namespaceSelector: "env == 'prod'",
        selector: "has(locked)",
        types: ["Ingress"],
        ingress: [{ action: "Deny", protocol: "TCP" }, { action: "Allow" }],
      }),
    ],
    [DB],
    [deployment("db", { locked: "yes" })],
    [
      "- any pod in any other namespace -> shop/db (if its namespace has env=prod)  TCP",
      "- shop/db, other addresses (203.0.113.7) -> shop/db (if its namespace has env=prod)  TCP",
    ],
  ],
  ["the DNS rule", [DB], [egress(DNS)], [egress()], ["- shop/db -> cluster DNS  UDP 53"]],
  [
    "a port name",
    [DB],
    [egress()],
    [egress({ to: [named("pay")], ports: [{ port: "http" }] })],
    ["+ shop/db -> any pod in namespace pay on its port named http  TCP"],
  ],
  [
    "the selector of a Service",
    [DB, toService("api")],
    [service("v1")],
    [service("v2")],
    [
      "+ shop/db -> any pod with app=v2 in namespace pay  TCP 8080",
      "- shop/db -> any pod with app=v1 in namespace pay  TCP 8080",
    ],
  ],
  [
    "a Service that is not in the input",
    [DB],
    [toService("a")],
    [toService("b")],
    [
      "+ shop/db -> any pod behind Service b in namespace pay  TCP; UDP; SCTP",
      "- shop/db -> any pod behind Service a in namespace pay  TCP; UDP; SCTP",
    ],
  ],
  [
    "a selector that only network sets can tell apart",
    [DB],
    [fromSelector("role == 'a' && projectcalico.org/orchestrator == 'k8s'")],
    [fromSelector("role == 'a'")],
    ["+ any network set or host endpoint with role=a -> shop/db  all traffic"],
  ],
  [
    "a prefix",
    [DB],
    [fromSelector("app == 'web'")],
    [fromSelector("app starts with 'web'")],
    ["any other namespace", "namespace shop"].map(
      (place) => `+ any pod with app=web* in ${place} -> shop/db  all traffic`,
    ),
  ],
  [
    "IPv6",
    [DB],
    [egress({ to: [{ ipBlock: { cidr: "0.0.0.0/0" } }] })],
    [egress({ to: [{ ipBlock: { cidr: "0.0.0.0/0" } }, named("pay")] })],
    [
      "+ any pod with app=db in namespace shop -> any pod in namespace pay  TCP over IPv6; UDP over IPv6; SCTP over IPv6; ICMP over IPv6; other protocols over IPv6",
    ],
  ],
  [
    "the last of 41 independent labels",
    [DB],
    [toDb(...CLIENTS)],
    [toDb(...CLIENTS, from({ podSelector: labels({ last: "true" }) }))],
    ["+ any pod with last=true in namespace shop -> shop/db  TCP 5432"],
  ],
  ["the order of 20 rules", [DB], [toDb(...CLIENTS.slice(20))], [toDb(...CLIENTS.slice(20).reverse())], []],
  [
    "a rule that another covers",
    [DB],
    [toDb(from(OPS))],
    [toDb(from(OPS), from({ ...OPS, podSelector: labels({ a: "b" }) }))],
    [],
  ],
  ["a label that no selector tests", [toDb(from(OPS))], [DB], [deployment("db", { version: "2" })], []],
  [
    "a peer that its own policy blocks",
    [DB, policy("closed", { policyTypes: ["Egress"] }, "mon")],
    [toDb()],
    [toDb(from(named("mon")))],
    [],
  ],
  [
    "a peer whose own policy lets only some pods out",
    [
      DB,
      policy("closed", { policyTypes: ["Egress"] }, "mon"),
      policy("out", { podSelector: labels({ app: "prom" }), egress: [{}] }, "mon"),
    ],
    [toDb()],
    [toDb(from(named("mon")))],
    ["+ any pod with app=prom in namespace mon -> shop/db  TCP 5432"],
  ],
];

for (const [title, same, before, after, expected] of CASES) {
  test(`diff ${expected.length > 0 ? "reports" : "finds no change for"} ${title}`, async () => {
    const argv = ["--against", manifest([...same, ...before]), "--prune", "-f", manifest([...same, ...after])];
    const { code, out, err } = await runCli(["diff", ...argv]);
    const changes = [...out.matchAll(/^([+-]) \w+ -> \w+ {2}(.*)$/gm)].map(([, sign, text]) => `${sign} ${text}`);
    assert.deepEqual([changes.sort(), code], [expected.toSorted(), Math.min(expected.length, 1)], out + err);
  });
}

test("diff reports a removed failsafe port, with and without the host endpoint", async () => {
  const endpoint = object(
    V3,
    "HostEndpoint",
    { name: "eth0", labels: { host: "" } },
    { node: "n1", interfaceName: "eth0", expectedIPs: ["192.0.2.1"] },
  );
  for (const name of ["default", "node.n1"]) {
    const ports = (...list: number[]): object =>
      object(
        V3,
        "FelixConfiguration",
        { name },
        { failsafeInboundHostPorts: list.map((port) => ({ protocol: "tcp", port })) },
      );
    for (const known of [[endpoint], []]) {
      const argv = ["--against", manifest([global(HOST), ports(22, 179), ...known]), "-f", manifest([ports(179)])];
      const { out } = await runCli(["diff", ...argv]);
      const host = known.length > 0 ? "hostendpoint:n1/eth0" : "any host endpoint.*";
      assert.match(out, new RegExp(`^- allow -> deny  other addresses .* -> ${host}  TCP 22$`, "m"));
    }
  }
});

const compare = (before: object[], after: object[], ...argv: string[]) =>
  runCli(["diff", "--against", manifest(before), ...(argv.length > 0 ? argv : ["--prune", "-f"]), manifest(after)]);

test("diff reports a policy that locks out only the hosts whose profile allows everything", async () => {
  const { out } = await compare([DB], [DB, global({ selector: "!has(projectcalico.org/namespace)" })]);
  assert.match(out, /^- allow -> deny .* -> any host endpoint of profile projectcalico-default-allow/m);
});

test("diff reports a new label that opens only IPv6, although assumed pods have no IPv6 address", async () => {
  const account = object("v1", "ServiceAccount", { name: "default", namespace: "shop" });
  const open = policy("v6", { podSelector: labels({ public: "yes" }), ingress: [from({ ipBlock: { cidr: "::/0" } })] });
  const same = [namespace("shop", {}), account, toDb(), open];
  const { out } = await compare([...same, DB], [...same, deployment("db", { public: "yes" })]);
  assert.match(out, /^\+ deny -> allow .* -> shop\/db {2}TCP 5432 over IPv6/m);
});

test("diff is complete if a repository gets its first workload", async () => {
  const closed = policy("closed", { policyTypes: ["Ingress", "Egress"] });
  assert.equal((await compare([closed], [closed, DB])).code, 0);
});

test("diff gives up on a selector whose search is exponential", async () => {
  const pairs = Array.from({ length: 30 }, (_, i) => `(has(a${i}) || has(b${i}))`);
  const selector = [...pairs, "has(z)", "!has(z)"].join(" && ");
  assert.match(
    (await compare([DB], [global({ selector })], "--max-flows", "1000000", "-f")).out,
    /incomplete: stopped/,
  );
});

test("without --prune, diff drops the settings that a FelixConfiguration no longer has", async () => {
  const felix = (spec: object): object => object(V3, "FelixConfiguration", { name: "default" }, spec);
  for (const option of ["-f", "--delete"]) {
    const { out } = await compare([global(HOST), felix({ failsafeInboundHostPorts: [] })], [felix({})], option);
    assert.match(out, /^\+ deny -> allow .* TCP 22$/m);
  }
});

test("diff --delete of a Namespace deletes its pods and policies", async () => {
  const { out } = await compare([namespace("shop", {}), DB, toDb(from(OPS))], [namespace("shop", {})], "--delete");
  assert.match(out, /^- allow -> absent .*team=ops -> shop\/db {2}TCP 5432$/m);
});

test("diff reports what a new host endpoint closes", async () => {
  const endpoint = object(
    V3,
    "HostEndpoint",
    { name: "eth0", labels: { host: "" } },
    { node: "n1", interfaceName: "eth0", expectedIPs: ["192.0.2.1"] },
  );
  const { out } = await runCli(["diff", "--against", manifest([global(HOST)]), "-f", manifest([endpoint])]);
  assert.match(out, /^- allow -> deny {2}other addresses .* -> hostendpoint:n1\/eth0 {2}TCP 1-21, 23-/m);
});

test("diff calls out a change that breaks DNS, whether or not the input has the DNS pods", async () => {
  const coredns = object(
    "v1",
    "Pod",
    { name: "coredns", namespace: "kube-system", labels: { "k8s-app": "kube-dns" } },
    {},
  );
  for (const known of [[], [coredns]]) {
    const diff = (after: object, ...argv: string[]) =>
      runCli(["diff", "--against", manifest([DB, ...known]), "-f", manifest([after]), ...argv]);
    assert.match((await diff(egress())).out, /^warning: this change breaks DNS for shop\/db: /m);
    assert.match((await diff(egress(), "-o", "markdown")).out, /\*\*This change breaks DNS\*\* for <code>shop\/db</);
    assert.doesNotMatch((await diff(egress(DNS))).out, /breaks DNS/);
  }
});

test("explain names the workload behind the assumed address of a Service's backend", async () => {
  const db = object(
    "v1",
    "Service",
    { name: "db", namespace: "shop" },
    { selector: { app: "db" }, ports: [{ port: 80 }] },
  );
  const flow = ["--from", "shop/web", "--to", "svc/db", "--port", "80"];
  const { out } = await runCli(["explain", "-f", manifest([DB, deployment("web"), db]), ...flow]);
  assert.match(out, /-> ([\d.]+) [^]*shop\/db stands for the pods of Deployment db, with the assumed address \1/);
});

for (const [direction, peers] of [
  ["ingress", "from"],
  ["egress", "to"],
] as const)
  test(`diff does not combine each address of an ${direction} allowlist with the ports of all others`, async () => {
    const rule = (i: number): object => ({
      [peers]: [{ ipBlock: { cidr: `198.51.100.${i}/32` } }],
      ports: [{ port: 1000 + 2 * i }],
    });
    const allowing = (length: number): string =>
      manifest([DB, policy("list", { [direction]: Array.from({ length }, (_, i) => rule(i)) })]);
    const { out } = await runCli(["diff", "--against", allowing(40), "-f", allowing(41), "--max-flows", "5000"]);
    assert.match(out, /198\.51\.100\.40\b.* TCP 1080$/m);
    assert.doesNotMatch(out, /limit/);
  });

test("explain assumes cluster DNS", async () => {
  for (const to of ["service:kube-system/kube-dns", "kube-dns.kube-system.svc.cluster.local"])
    for (const [rules, verdict] of [
      [[DNS], /^allow/],
      [[], /^deny/],
    ] as const) {
      const flow = ["--from", "shop/db", "--to", to, "--protocol", "udp", "--port", "53"];
      const { out, err } = await runCli(["explain", "-f", manifest([DB, egress(...rules)]), ...flow]);
      assert.match(out, verdict, err);
    }
});

test("diff --prune accepts a directory that is empty before or after the change", async () => {
  const [empty, full] = [tempDirectory(), manifest([toDb()])];
  assert.equal((await runCli(["diff", "--against", empty, "--prune", "-f", full])).code, 1);
  assert.equal((await runCli(["diff", "--against", full, "--prune", "-f", empty])).code, 1);
  assert.equal((await runCli(["diff", "--against", empty, "--prune", "-f", empty])).code, 2);
});

test("connectivity lists the peers outside the input that a selector admits", async () => {
  const web = from({ podSelector: labels({ app: "web" }) });
  const path = manifest([DB, deployment("web"), toDb(from(OPS), web), egress(DNS)]);
  const rows = async (...argv: string[]): Promise<string[]> =>
    (await runCli(["connectivity", "-f", path, ...argv])).out
      .split("\n")
      .slice(1, -1)
      .map((row) => row.split(/ {2,}/).join(" | "));
  assert.deepEqual(await rows("--to", "shop/db"), [
    "shop/web | shop/db | TCP 5432",
    "any pod in a namespace with team=ops | shop/db | TCP 5432",
  ]);
  assert.deepEqual(await rows("--from", "shop/db"), ["shop/db | cluster DNS | UDP 53"]);
});
