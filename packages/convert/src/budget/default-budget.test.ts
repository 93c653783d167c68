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
