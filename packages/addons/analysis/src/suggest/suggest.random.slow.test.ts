/** Compares drafts with an evaluator that follows the Kubernetes NetworkPolicy specification and shares no code with them. */
import assert from "node:assert/strict";
import { BlockList } from "node:net";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { parseManifest } from "@bulrush/datastore/manifests";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { Choices, IS_LONG, testRandom } from "@bulrush/testkit";
import { suggestPolicies } from "./suggest.ts";

interface Selector {
  matchLabels?: Record<string, string>;
  matchExpressions?: { key: string; operator: "In" | "NotIn" | "Exists" | "DoesNotExist"; values?: string[] }[];
}
interface Peer {
  podSelector?: Selector;
  namespaceSelector?: Selector;
  ipBlock?: { cidr: string };
}
interface Rule {
  from?: Peer[];
  to?: Peer[];
  ports: { protocol: string; port: number }[];
}
interface Spec {
  podSelector: Selector;
  policyTypes: string[];
  ingress?: Rule[];
  egress?: Rule[];
}

function matches({ matchLabels = {}, matchExpressions = [] }: Selector = {}, labels: FlowPeer["labels"] = {}): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values = [] }) =>
      operator.endsWith("In")
        ? values.some((value) => value === labels[key]) === (operator === "In")
        : key in labels === (operator === "Exists"),
    )
  );
}

function isPeer({ ipBlock, namespaceSelector, podSelector }: Peer, { address, namespace, labels }: FlowPeer): boolean {
  if (ipBlock) {
    const [network = "", length] = ipBlock.cidr.split("/");
    const list = new BlockList();
    list.addSubnet(network, Number(length));
    return list.check(address);
  }
  if (namespace === undefined || !matches(podSelector, labels)) return false;
  return namespaceSelector
    ? matches(namespaceSelector, { "kubernetes.io/metadata.name": namespace })
    : namespace === "shop";
}

function endsOf({ direction, source, destination }: RecordedFlow): [own: FlowPeer, peer: FlowPeer] {
  return direction === "egress" ? [source, destination] : [destination, source];
}

function isAllowed(specs: readonly Spec[], flow: RecordedFlow, removed?: Rule): boolean {
  const [own, peer] = endsOf(flow);
  const isolating = specs
    .filter(({ policyTypes }) => policyTypes.some((type) => type.toLowerCase() === flow.direction))
    .filter(({ podSelector }) => matches(podSelector, own.labels));
  const allows = (rule: Rule): boolean =>
    rule !== removed &&
    rule.ports.some(({ protocol, port }) => protocol.toLowerCase() === flow.protocol && port === flow.port) &&
    (rule.from ?? rule.to ?? []).some((each) => isPeer(each, peer));
  return isolating.length === 0 || isolating.some((spec) => spec[flow.direction]?.some(allows));
}

/** Returns pods whose labels overlap but differ, and external addresses. */
function randomPeers(choose: Choices): FlowPeer[] {
  const pods = new Map<string, FlowPeer>();
  for (let i = 1; i <= 7; i++) {
    const keys = choose.subset(["app", "component", "tier"]).sort();
    const own = Object.fromEntries(keys.map((key) => [key, choose.pick(["web", "no", "1"])]));
    const labels = { ...own, [choose.pick(["pod-template-hash", "job-name"])]: "old" };
    const namespace = choose.pick(["shop", "shop", "lab"]);
    const pod: FlowPeer = { kind: "workload", namespace, name: `w${i}`, address: `10.0.0.${i}`, labels };
    pods.set(JSON.stringify([namespace, labels]), pod);
  }
  const external = ["192.0.2.1", "192.0.2.2"].map(
    (address): FlowPeer => ({ kind: "external", name: address, address }),
  );
  return [...pods.values(), ...external];
}

function afterRollout(flow: RecordedFlow): RecordedFlow {
  return JSON.parse(JSON.stringify(flow).replaceAll('"old"', '"new"').replaceAll("10.0.0.", "10.0.1.")) as RecordedFlow;
}

/** Returns the DNS queries of the pod that recorded a flow. */
function lookupsOf(flow: RecordedFlow): RecordedFlow[] {
  const [source] = endsOf(flow);
  const labels = { "k8s-app": "kube-dns" };
  const destination: FlowPeer = {
    kind: "workload",
    namespace: "kube-system",
    name: "dns",
    address: "10.0.0.53",
    labels,
  };
  return ["udp", "tcp"].map((protocol) => ({ ...flow, direction: "egress", source, destination, protocol, port: 53 }));
}

function* randomFlows(choose: Choices): Generator<RecordedFlow> {
  const peers = randomPeers(choose);
  for (const source of peers)
    for (const destination of peers.filter((peer) => peer !== source))
      for (const [protocol, port] of [["tcp", 80] as const, ["tcp", 81] as const, ["udp", 80] as const]) {
        // Most pods use one port of one address.
        const answered = choose.chance(destination.name === "192.0.2.1" && port === 81 ? 0.9 : 0.15) ? 1 : 0;
        const decision = {
          verdict: choose.chance(0.2) ? "deny" : "allow",
          tier: "",
          policy: "",
          rule: null,
          by: "",
        } as const;
        const totals = { count: choose.chance(0.1) ? 9 : 1, answered, firstMs: 0, lastMs: 0, node: "a" };
        for (const direction of ["egress", "ingress"] as const)
          yield { direction, source, destination, ipVersion: 4, protocol, port, decision, ...totals };
      }
}

test("after a rollout, a draft allows exactly the real traffic and DNS, and needs each of its rules", () => {
  const choose = new Choices(testRandom);
  const state = { resources: [], updates: convertResources([]).updates };
  const input = { namespaces: ["shop"], kind: "kubernetes", fromMs: 0, state } as const;
  const works = ({ answered, count, protocol, decision }: RecordedFlow): boolean =>
    (answered > 0 || (protocol === "udp" && count > 1)) && decision.verdict === "allow";
  for (let round = 0; round < (IS_LONG ? 500 : 20); round++) {
    const flows = [...randomFlows(choose)].filter((flow) => endsOf(flow)[0].namespace === "shop");
    const { yaml, broken, problems } = suggestPolicies({ ...input, flows })[0] ?? assert.fail();
    assert.deepEqual([broken, problems], [[], []], yaml);
    assert.equal(suggestPolicies({ ...input, flows: flows.toReversed() })[0]?.yaml, yaml);
    const specs = parseManifest(yaml, "draft").resources.map(({ resource }) => resource.spec as Spec);
    const working = flows.filter(works);
    const active = new Set(working.map((flow) => endsOf(flow)[0]));
    assert.equal(yaml.match(/^ {2}name: w/gm)?.length ?? 0, active.size, yaml);
    for (const flow of flows) {
      const expected = works(flow) || !active.has(endsOf(flow)[0]);
      assert.equal(isAllowed(specs, afterRollout(flow)), expected, `${JSON.stringify(flow)}\n${yaml}`);
    }
    const lookups = working.flatMap(lookupsOf);
    for (const lookup of lookups) assert.ok(isAllowed(specs, afterRollout(lookup)), yaml);
    const needed = [...working, ...lookups];
    for (const rule of specs.flatMap(({ ingress = [], egress = [] }) => [...ingress, ...egress]))
      assert.ok(!needed.every((flow) => isAllowed(specs, flow, rule)), `${JSON.stringify(rule)}\n${yaml}`);
    const { resources } = parseManifest(yaml, "draft");
    const applied = { resources, updates: convertResources(resources).updates };
    assert.equal(suggestPolicies({ ...input, flows, state: applied })[0]?.yaml, "", yaml);
  }
});
