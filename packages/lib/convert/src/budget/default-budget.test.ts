import assert from "node:assert/strict";
import { test } from "node:test";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { convertResources } from "../store/convert-resources.ts";

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const nets = (count: number) => times(count, (i) => `${100 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}.77/32`);
const pods = (app: string) => ({ podSelector: { matchLabels: { app } } });
const policy = (name: string, from: object[], more: object = {}): Resource => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace: "shop" },
  spec: { ...pods("db"), ingress: [{ from, ...more }] },
});
const clients = (count: number) =>
  times(count, (i) => policy(`client-${i}`, [pods(`client-${i}`)], { ports: [{ port: 80 }] }));
const blocks = (count: number) => [
  policy(
    "allow",
    nets(count).map((cidr) => ({ ipBlock: { cidr } })),
  ),
];
const excepts = (count: number) => [policy("block", [{ ipBlock: { cidr: "0.0.0.0/0", except: nets(count) } }])];
const feed = (count: number): Resource[] => [
  {
    apiVersion: CALICO_V3,
    kind: "NetworkSet",
    metadata: { name: "feed", namespace: "shop" },
    spec: { nets: nets(count) },
  },
];

/** The ordinary sizes, and their rules, sets and addresses, are the examples of docs/reference/budgets.md. */
const CASES = {
  "per-client policies": [clients, 3000, [3000, 3000, 3000], 10_001],
  "ipBlock peers": [blocks, 17_000, [1, 1, 17_000], 70_000],
  "except entries": [excepts, 42_000, [1, 1, 42_001], 100_000],
  "NetworkSet CIDRs": [feed, 100_000, [1, 0, 100_000], 100_001],
} as const;

for (const [title, [make, ordinary, expected, excessive]] of Object.entries(CASES))
  void test(`the default budget admits ${ordinary} ${title}, but not ${excessive}, which spare a small policy`, () => {
    const { problems, ledger } = convertResources(make(ordinary));
    const { rules, sets, addresses } = ledger.usageOf("shop");
    assert.deepEqual(
      [problems.filter(({ severity }) => severity === "error"), [rules, sets, addresses]],
      [[], expected],
    );

    const small = policy("web", [{ ipBlock: { cidr: "10.65.1.0/24" } }]);
    const rejected = convertResources([small, ...make(excessive)]).problems.filter(
      ({ code }) => code === "over-budget",
    );
    assert.ok(rejected.length > 0 && rejected.every(({ name }) => name !== "web"));
  });

/** Returns a policy for each of 1,500 services, which allows DNS and both ends of 9,300 distinct connections. */
function serviceMesh(callee: (caller: number, nth: number) => number, port: (service: number) => number | string) {
  const calls = times(9300, (i) => ({ from: i % 1500, to: callee(i % 1500, Math.floor(i / 1500)) }));
  const [callers, callees] = [Map.groupBy(calls, ({ to }) => to), Map.groupBy(calls, ({ from }) => from)];
  const service = (i: number) => ({ podSelector: { matchLabels: { "app.kubernetes.io/name": `service-${i}` } } });
  const dns = {
    to: [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } }, ...pods("dns") }],
    ports: ["UDP", "TCP"].map((protocol) => ({ protocol, port: 53 })),
  };
  return times(1500, (i): Resource => {
    const from = (callers.get(i) ?? []).map((call) => service(call.from));
    const egress = (callees.get(i) ?? []).map(({ to }) => ({ to: [service(to)], ports: [{ port: port(to) }] }));
    const ingress = from.length === 0 ? [] : [{ from, ports: [{ port: port(i) }] }];
    return { ...policy(`service-${i}`, []), spec: { ...service(i), ingress, egress: [...egress, dns] } };
  });
}

const CALLEES = {
  evenly: (caller: number, nth: number) => (caller + nth + 1) % 1500,
  "mostly to a few": (caller: number, nth: number) => 7 * Math.floor(214 * (caller / 1500) ** 3) + nth,
};
for (const [spread, callee] of Object.entries(CALLEES))
  void test(`the default budget admits 1,500 services whose 9,300 connections go ${spread}`, () => {
    for (const port of [(service: number) => 8000 + service, () => "grpc"]) {
      const { problems } = convertResources(serviceMesh(callee, port));
      assert.deepEqual(
        problems.filter(({ severity }) => severity === "error"),
        [],
      );
    }
  });

const labels = (count: number, prefix = "") => Object.fromEntries(times(count, (i) => [`${prefix}k${i}`, "value"]));
const object = (kind: string, name: string, own: Record<string, string>, rest: object = {}): Resource => ({
  apiVersion: kind === "EndpointSlice" ? "discovery.k8s.io/v1" : "v1",
  kind,
  metadata: { name, namespace: "shop", labels: own },
  ...rest,
});
const podSpec = {
  nodeName: "oak",
  containers: [{ ports: times(20, (i) => ({ name: `p${i}`, containerPort: i + 1 })) }],
};
const endpoints = (count: number) =>
  times(count, (i) => ({
    addresses: [`2001:db8:1234:5678:9abc:def0:1234:${i + 1}`],
    hostname: `a-stateful-set-with-a-long-name-${i}`,
    nodeName: `ip-10-0-${i}-100.eu-central-1.compute.internal`,
  }));
const LONG_PREFIX = "platform.example.com/a-long-label-name-";

/** Makes an object of a size. The first size is large for a real object, and the second is within the limit on one. */
const SIZED: Record<string, [make: (name: string, size: number) => Resource, ordinary: number, excessive: number]> = {
  ServiceAccount: [(name, size) => object("ServiceAccount", name, labels(size, LONG_PREFIX)), 50, 1000],
  Pod: [(name, size) => object("Pod", name, labels(size, LONG_PREFIX), { spec: podSpec }), 150, 1000],
  Service: [(name, size) => object("Service", name, {}, { spec: { selector: labels(size, LONG_PREFIX) } }), 50, 1000],
  EndpointSlice: [
    (name, size) => object("EndpointSlice", name, {}, { addressType: "IPv6", endpoints: endpoints(size) }),
    100,
    1000,
  ],
};

for (const [kind, [make, ordinary, excessive]] of Object.entries(SIZED))
  void test(`the default budget bounds the memory of a namespace's large ${kind}s, and counts no ordinary one`, () => {
    const small = make("small", ordinary);
    assert.equal(convertResources([small]).ledger.usageOf("shop").memory, 0);

    const neighbor = make("neighbor", excessive);
    const { problems } = convertResources([
      ...times(kind === "EndpointSlice" ? 70 : 320, (i) => make(`large-${i}`, excessive)),
      small,
      { ...neighbor, metadata: { ...neighbor.metadata, namespace: "other" } },
    ]);
    assert.ok(problems.length > 0 && problems.length < 130, `${problems.length} objects were rejected`);
    for (const { name, message } of problems)
      assert.match(`${name}: ${message}`, /^large-.* budget of namespace shop, which is 24,000,000 bytes of memory/);
  });
