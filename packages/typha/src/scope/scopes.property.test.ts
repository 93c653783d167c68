/**
 * Compares a graph on a scoped stream with a graph on the full stream: after the assembled snapshot, as a client decodes
 * it, and after every later KV.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must, seededRandom } from "@bulrush/base";
import { type CalcGraphConfig, ScopeIndex, type StreamPart, type Subscription } from "@bulrush/calc";
import {
  actualState,
  GraphHarness,
  HOSTS,
  networkSet,
  parametersOf,
  policy,
  randomSequence,
  update,
  V4,
  V6,
  workload,
} from "@bulrush/calc/testing";
import { AddressOwnership } from "@bulrush/convert";
import {
  NAMESPACE_LABEL,
  type NetworkSet,
  OVER_BUDGET_LABEL,
  parseKey,
  type PeerGroup,
  type Policy,
  type Resource,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  UNKNOWN_ORDER,
  type Update,
  updateInEffect,
  type Value,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { decodeSnapshot } from "../testing/decode-snapshot.ts";

const SEQUENCES = IS_LONG ? 3000 : 15;
const DEADLINE_MS = 1000;
const BY_NAME = policy("by-name", { outbound_rules: [{ action: "allow", dst_domains: ["example.com"] }] });

/** Adds what the graph's own random sequences lack: replicas, fallbacks, unconfirmed changes, Service selectors and pod CIDRs. */
function vary(d: Choices, next: Update, earlier: readonly Update[]): Update[] {
  const { key, value } = next;
  if (value === undefined) return [next];
  const withFields = (fields: object): Update[] => [{ ...next, value: { ...(value as object), ...fields } as Value }];
  if (key.type === "WorkloadEndpoint") {
    const endpoint = value as WorkloadEndpoint;
    if (endpoint.ipv4_nets.length + endpoint.ipv6_nets.length === 0 || d.chance(0.1))
      return withFields({ annotations: new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"]]) });
    const replicas = d.many(4, () => {
      const nets = {
        ipv4_nets: [d.chance(0.3) ? `${d.pick(V4)}/32` : `10.0.2.${d.below(50)}/32`],
        ipv6_nets: d.subset(V6, 1).map((ip) => `${ip}/128`),
      };
      const replica = workload(`replica-${d.below(4)}`, { ...endpoint, ...nets }, d.pick(HOSTS));
      return update(replica.key, d.chance(0.8) ? replica.value : undefined);
    });
    return [next, ...replicas];
  }
  if (key.type === "Policy") {
    const inNamespace = `(${(value as Policy).selector || "all()"}) && ${NAMESPACE_LABEL} == '${key.namespace}'`;
    const previous = earlier.findLast((each) => each.path === next.path)?.value as Policy | undefined;
    return withFields({
      // Scopes ignore the hint of a namespaced policy, which only programs rules that no endpoint uses.
      ...(key.namespace !== "" && { selector: inNamespace, performance_hints: [] }),
      ...(!previous?.rollback && d.chance(0.2) && { rollback: { deadlineMs: DEADLINE_MS, previous } }),
    });
  }
  if (key.type === "Tier" && d.chance(0.1)) return withFields({ order: UNKNOWN_ORDER });
  if (key.type === "NetworkSet") {
    const { labels, nets } = value as NetworkSet;
    if (key.name.includes("/") && d.chance(0.3))
      return withFields({
        nets: [],
        labels: new Map([...labels, [OVER_BUDGET_LABEL, d.pick(["contents", "labels"])]]),
      });
    // Enough sets for a large topic.
    const copies = Array.from({ length: d.chance(0.02) ? 70 : 0 }, (_, i) =>
      networkSet(`copy-${i}`, nets, Object.fromEntries(labels)),
    );
    return [next, ...copies.map((copy) => update(copy.key, copy.value))];
  }
  if (key.type === "Resource" && key.kind === "KubernetesService") {
    const pods = earlier
      .flatMap((each) => (each.key.type === "WorkloadEndpoint" && (each.value as WorkloadEndpoint | undefined)) || [])
      .filter(({ labels }) => labels.get(NAMESPACE_LABEL) === key.namespace);
    const terms = d.subset([...(pods.at(-1)?.labels ?? [])], 2);
    const selector = terms.length > 0 ? Object.fromEntries(terms) : { app: d.pick(["web", "db"]) };
    return withFields({ spec: { ...((value as Resource).spec as object), ports: [{ port: 53 }], selector } });
  }
  if (key.type === "Resource" && key.kind === "Node") {
    const podCIDRs = d.subset(["10.0.0.0/24", "10.0.2.0/27", "10.0.0.0/8", "fd00::/16"], 2);
    return withFields({ status: { ...((value as Resource).status as object), podCIDRs } });
  }
  return [next];
}

/** A graph whose clock is before or after the deadline of every unconfirmed change. */
class Graph {
  readonly harness: GraphHarness;
  readonly #nowMs: number;

  constructor(node: string, config: CalcGraphConfig, nowMs: number) {
    this.harness = new GraphHarness(node, config, parametersOf);
    this.#nowMs = nowMs;
  }

  /** Returns the output as JSON, without the Services, namespaces and service accounts that a scope may lack. */
  apply(kvs: readonly Pick<KV, "path" | "value">[]): string {
    const { harness } = this;
    harness.graph.onUpdates(
      kvs.map(({ path, value }) => updateInEffect(update(must(parseKey(path), path), value as Value), this.#nowMs)),
    );
    harness.inSync();
    harness.flush();
    const replaced = [...harness.graph.replacedByStaged()].filter((id) => harness.state.policies.has(id)).sort();
    const { namespaces, profiles, serviceAccounts } = harness.state;
    const byId = ([a]: [string, unknown], [b]: [string, unknown]): number => (a < b ? -1 : 1);
    return JSON.stringify({
      ...actualState(harness.state, true),
      services: undefined,
      namespaces: [...namespaces].filter(([id]) => profiles.has(`kns.${id}`)).sort(byId),
      serviceAccounts: [...serviceAccounts].filter(([id]) => profiles.has(`ksa.${id.replace("/", ".")}`)).sort(byId),
      replaced,
    });
  }
}

/** Runs one random sequence, and adds the features that it exercised to `seen`. */
function check(seed: number, order: (kvs: KV[]) => KV[], seen = new Set<string>()): void {
  const d = new Choices(seededRandom(seed));
  const { steps, view } = randomSequence(d);
  const config = {
    ...view.config,
    limits: { ...view.config.limits, ...(d.chance(0.4) && { members: d.below(4), serviceMembers: 2, setDomains: 4 }) },
  };
  const stored: Update[] = [];
  for (const step of steps.slice(0, 100))
    if ("set" in step) stored.push(...vary(d, update(step.set.key, step.set.value), stored));
    else if ("drop" in step) stored.push(update(step.drop, undefined));
  if (d.chance(0.4)) stored.splice(d.below(stored.length), 0, update(BY_NAME.key, BY_NAME.value));
  const ownership = new AddressOwnership();
  const stream = d.chance(0.5) ? stored : stored.flatMap((each) => ownership.filter([each]));
  if (ownership.conflicts().length > 0) seen.add("conflicting claims");

  const index = new ScopeIndex({
    maxGroupSize: d.pick([1, 2, 32]),
    maxExactSelectors: d.pick([0, 1, 3, 128]),
    bucketSize: d.pick([1, 2, 8, 80]),
  });
  let clockMs = 0;
  const lists = new Set<unknown>();
  const request = { allPeers: config.routeSource === "WorkloadIPs", namespaces: [] };
  const nodes = HOSTS.slice(0, 2).map((name) => {
    const nowMs = d.pick([0, DEADLINE_MS]);
    const createGraph = (): Graph => new Graph(name, config, nowMs);
    const full = createGraph();
    const received: KV[] = [];
    return {
      name,
      createGraph,
      full,
      expected: full.apply([]),
      received,
      scoped: createGraph(),
      subscription: undefined as Subscription | undefined,
    };
  });
  for (const { key, path, value, revision } of stream) {
    for (const node of nodes) {
      if (node.subscription !== undefined && d.chance(0.97)) continue;
      node.subscription?.close();
      let snapshot: StreamPart[] | undefined = [];
      node.subscription = index.subscribe(node.name, (part) => {
        if (!("path" in part)) seen.add(lists.has(part) ? "reused buckets" : "shared lists");
        lists.add(part);
        if (snapshot !== undefined) snapshot.push(part);
        else node.received.push(...[part].flat());
      });
      node.subscription.request(request);
      const assembled = decodeSnapshot(snapshot);
      snapshot = undefined;
      const isRemote = ({ path }: KV) => path.includes("/workload/") && !path.includes(`/host/${node.name}/`);
      assert.deepEqual(assembled.filter(isRemote), [], `seed ${seed}: remote endpoints in the snapshot`);
      node.scoped = node.createGraph();
      assertSame(node.scoped.apply(assembled), node.expected, `seed ${seed}: snapshot of ${node.name}`);
    }
    index.apply([{ key, path, value, revision, updateType: "unknown" }]);
    if (d.chance(0.3)) {
      index.topics.prune((clockMs += d.pick([0, 100, 200_000])), 1);
      if (index.topics.pruneAtMs > clockMs && index.topics.pruneAtMs < Infinity) seen.add("retained topics");
    }
    if (d.chance(0.03)) d.pick(nodes).subscription?.request({ ...request, namespaces: d.subset(["ns1"]) });
    for (const node of nodes) {
      let current = node.expected;
      node.expected = node.full.apply([{ path, value }]);
      const batch: KV[] = [];
      for (const kv of order(node.received.splice(0))) {
        const key = must(parseKey(kv.path), kv.path);
        seen.add(key.type === "Resource" ? key.kind : key.type);
        const group = kv.value as PeerGroup | undefined;
        if (group?.reduced) seen.add(group.labels.size > 0 ? "Service backends" : "pods outside the pod networks");
        assert.ok(
          key.type !== "WorkloadEndpoint" || key.hostname === node.name,
          `seed ${seed}: received a remote endpoint`,
        );
        // The sync client delivers a regrouping as one batch.
        batch.push(kv);
        if (batch.findLast((each) => parseKey(each.path)?.type === "Regrouping")?.value) continue;
        const actual = node.scoped.apply(batch.splice(0));
        if (actual !== current)
          assertSame(actual, node.expected, `seed ${seed}: ${node.name} after ${kv.path}, caused by ${path}`);
        current = actual;
      }
      assertSame(current, node.expected, `seed ${seed}: ${node.name} after all KVs caused by ${path}`);
      if (node.full.harness.graph.rejections().length > 0) seen.add("shed policies");
      if (/"fd00[\da-f:]+,tcp:/.test(current)) seen.add("IPv6 ports");
    }
  }
  for (const { subscription } of nodes) subscription?.close();
  for (let i = 0; i < 20; i++) index.topics.prune((clockMs += 300_000), Infinity);
  assert.equal(index.topics.size, 0, `seed ${seed}: topics outlive their subscribers`);
}

function assertSame(actual: string, expected: string, where: string): void {
  if (actual !== expected)
    assert.deepEqual({ [where]: JSON.parse(actual) as unknown }, { [where]: JSON.parse(expected) as unknown });
}

test("a scoped stream gives the full stream's rules, sets, endpoints and routes after every KV", (t) => {
  const seen = new Set<string>();
  const kinds = [
    "PeerGroup",
    "Regrouping",
    "NetworkSet",
    "HostEndpoint",
    "KubernetesService",
    "KubernetesEndpointSlice",
    "Service backends",
    "pods outside the pod networks",
    "reused buckets",
    "retained topics",
  ];
  const required = new Set([...kinds, "conflicting claims", "shed policies", "IPv6 ports"]);
  let count = 0;
  // Some seeds need more sequences than others to reach the rarest feature.
  while (count < SEQUENCES || (!required.isSubsetOf(seen) && count < 1000)) check(SEED + count++, (kvs) => kvs, seen);
  t.diagnostic(`${count} sequences from seed ${SEED}`);
  assert.deepEqual([...required.difference(seen)], [], "the random sequences did not cover these features");
});

// The short run does not reach this seed. A change to the generator can make it miss the case.
test("network sets that a scope lacks earn a named port without a selector no free copies", () =>
  check(2514, (kvs) => kvs));

// Each control still ends every update in the right state, so only the check after each KV can catch it.
for (const [fault, order] of Object.entries({
  "the order is reversed": (kvs: KV[]) =>
    new Set(kvs.map(({ path }) => path)).size === kvs.length ? kvs.toReversed() : kvs,
  "a workload changes its group in two steps": (kvs: KV[]) =>
    kvs.filter(({ path }) => parseKey(path)?.type !== "Regrouping"),
}))
  test(`the comparison fails if ${fault}`, () => {
    assert.throws(() => {
      for (let seed = 1; seed <= 100; seed++) check(seed, order);
    }, /, caused by/);
  });
