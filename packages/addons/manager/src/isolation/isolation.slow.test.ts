import assert from "node:assert/strict";
import { test } from "node:test";
import { labelMap, policy, profileLabels, profileRules, tier, update } from "@bulrush/calc/testing";
import { type Direction, type Policy, type Rule, UNKNOWN_ORDER, type Update } from "@bulrush/model";
import type { IsolationView } from "@bulrush/proto/admin";
import { ManualClock, SEED } from "@bulrush/testkit";
import { Explainer, type FlowEnd } from "@bulrush/verdict";
import fc from "fast-check";
import { ClusterStore } from "../cluster-state.ts";
import { isolationReader } from "./isolation-reader.ts";

const ALLOW: Rule = { action: "allow" };
const { signal } = new AbortController();
const stored = ({ key, value }: ReturnType<typeof tier>): Update => update(key, value);
const namespaceOf = (name: string): Update[] =>
  [profileRules(`kns.${name}`, [ALLOW], [ALLOW]), profileLabels(`kns.${name}`, { "pcns.team": name })].map(stored);

function pod(namespace: string, owner: string, index: number, labels: Record<string, string> = {}): Update {
  const workload = `${namespace}/${owner}-${index}`;
  return update(
    { type: "WorkloadEndpoint", hostname: "oak", orchestrator: "k8s", workload, endpoint: "eth0" },
    {
      state: "active",
      name: `cali${index}`,
      generate_name: `${owner}-`,
      profile_ids: [`kns.${namespace}`],
      ipv4_nets: [`10.0.0.${index + 1}/32`],
      ipv6_nets: [`fd00::${index + 1}/128`],
      labels: labelMap({ ...labels, "projectcalico.org/namespace": namespace }),
    },
  );
}

function readerOf(updates: readonly Update[], clock = new ManualClock()): () => Promise<IsolationView> {
  const state = new ClusterStore();
  state.onUpdates(updates);
  return isolationReader({ state, clock, signal });
}

const rarely = <T>(...values: T[]) =>
  fc.oneof({ weight: 6, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: fc.constantFrom(...values) });
const SELECTORS = ["all()", "v == '1'", "v != '1'", "pcns.team == 'a'", "has(projectcalico.org/namespace)"];
const NETS = [["0.0.0.0/0"], ["0.0.0.0/0", "::/0"], ["10.0.0.0/8", "fd00::/8"], ["169.254.169.254/32"]];
const CONDITIONS: Rule[] = [
  ...["src", "dst", "!src", "!dst"].flatMap((side) => [
    ...SELECTORS.map((selector) => ({ [`${side}_selector`]: selector })),
    ...NETS.map((nets) => ({ [`${side}_nets`]: nets })),
  ]),
  { ip_version: 6 },
  { "!protocol": "tcp" },
  { dst_service: "db", dst_service_ns: "a" },
];
const anyRule = fc
  .tuple(
    fc.constantFrom("allow", "deny", "next-tier", "log"),
    fc.array(fc.constantFrom(...CONDITIONS), { maxLength: 2 }),
    rarely<Rule>({ protocol: "udp" }, { protocol: "tcp", dst_ports: [80] }, { protocol: 6, "!dst_ports": [80] }),
  )
  .map(([action, conditions, traffic]): Rule => Object.assign({ action }, ...conditions, traffic));
const anyPolicy = fc.record({
  kind: fc.constantFrom("GlobalNetworkPolicy", "NetworkPolicy", "StagedGlobalNetworkPolicy"),
  tier: fc.constantFrom("default", "strict", "passing", "unordered", "missing"),
  order: fc.nat(2),
  selector: fc.constantFrom(...SELECTORS),
  types: fc.subarray(["ingress", "egress"]),
  untracked: rarely(true).map(Boolean),
  inbound_rules: fc.array(anyRule, { maxLength: 3 }),
  outbound_rules: fc.array(anyRule, { maxLength: 3 }),
});
const anyPod = fc.record({
  namespace: fc.constantFrom("a", "b", "deleted"),
  owner: fc.constantFrom("web", "db"),
  v: fc.constantFrom("1", "2"),
});
const TIERS = [
  tier("default", { order: 9 }),
  tier("strict", { order: 2 }),
  tier("passing", { order: 1, defaultAction: "Pass" }),
  tier("unordered", { order: UNKNOWN_ORDER }),
].map(stored);

/** The oracle: the agents' calculation graph and the evaluator of `explain`, with a real pod in a new namespace. */
function isIsolated(explainer: Explainer, workload: string, direction: Direction): boolean {
  return ([4, 6] as const).every((ipVersion) => {
    const peers: FlowEnd[] = [{ workload: "new/stranger-99" }, { address: ipVersion === 4 ? "9.9.9.9" : "2620:fe::9" }];
    return peers.some((peer) => {
      const [source, destination] = direction === "ingress" ? [peer, { workload }] : [{ workload }, peer];
      const verdicts = explainer.explain({ source, destination, protocol: "tcp", port: 4711, ipVersion });
      return verdicts[direction]?.verdict === "deny";
    });
  });
}

test("the counts of random clusters agree with the verdicts of explain", async () => {
  const clusters = [fc.array(anyPod, { minLength: 3 }), fc.array(anyPolicy, { maxLength: 5 })] as const;
  const property = fc.asyncProperty(...clusters, async (pods, policies) => {
    const updates = [
      ...pods.map(({ namespace, owner, v }, i) => pod(namespace, owner, i, { v })),
      ...policies.map(({ kind, ...value }, i) => {
        if (kind !== "NetworkPolicy") return stored(policy(`p${i}`, value, kind, ""));
        const selector = `${value.selector} && projectcalico.org/namespace == 'a'`;
        return stored(policy(`p${i}`, { ...value, selector }, kind, "a"));
      }),
      ...TIERS,
      ...["a", "b"].flatMap(namespaceOf),
    ];
    const explainer = new Explainer();
    explainer.update([...updates, ...namespaceOf("new"), pod("new", "stranger", 99)]);
    const named = pods.map((each, i) => ({ ...each, name: `${each.namespace}/${each.owner}-${i}` }));
    const expected = [...Map.groupBy(named, ({ namespace }) => namespace)].map(([namespace, members]) => {
      const workloads = [...Map.groupBy(members, ({ owner }) => owner).values()];
      const count = (direction: Direction): number =>
        workloads.filter((replicas) => replicas.every(({ name }) => isIsolated(explainer, name, direction))).length;
      const openFor = (direction: Direction): string[] => {
        const open = members.filter(({ name }) => !isIsolated(explainer, name, direction));
        return [...new Set(open.map(({ owner }) => owner))].sort();
      };
      const open = { ingress: openFor("ingress"), egress: openFor("egress") };
      return { namespace, workloads: workloads.length, ingress: count("ingress"), egress: count("egress"), open };
    });
    assert.deepEqual(new Set((await readerOf(updates)()).namespaces), new Set(expected));
  });
  await fc.assert(property, { seed: SEED, numRuns: 500 });
});

test("at the deadline of a trial, only the previous version isolates", async () => {
  const clock = new ManualClock();
  const deadlineMs = clock.nowMs() + 1000;
  const closed: Policy = { tier: "default", selector: "all()", inbound_rules: [], outbound_rules: [] };
  const trials = [
    policy("created", { ...closed, rollback: { deadlineMs } }),
    policy("changed", { ...closed, rollback: { deadlineMs, previous: { ...closed, types: ["egress"] } } }),
  ];
  const read = readerOf([...namespaceOf("a"), pod("a", "web", 0), ...trials.map(stored)], clock);
  assert.deepEqual((await read()).namespaces, [
    { namespace: "a", workloads: 1, ingress: 1, egress: 1, open: { ingress: [], egress: [] } },
  ]);
  await clock.advance(1000);
  assert.deepEqual((await read()).namespaces, [
    { namespace: "a", workloads: 1, ingress: 0, egress: 1, open: { ingress: ["web"], egress: [] } },
  ]);
});

test("a slow count lets other work run, and its callers share the result for a while", async (t) => {
  const clock = new ManualClock();
  let elapsedMs = 0;
  t.mock.method(clock, "monotonicMs", () => elapsedMs++);
  const pods = Array.from({ length: 50 }, (_, i) => pod("a", "web", i));
  const read = readerOf(pods, clock);
  let hasPaused = false;
  setImmediate(() => (hasPaused = true));
  const [first, concurrent] = await Promise.all([read(), read()]);
  assert.ok(hasPaused);
  assert.equal(concurrent, first);
  assert.equal(await read(), first);
  elapsedMs += 60_000;
  assert.notEqual(await read(), first);
});
