import assert from "node:assert/strict";
import { test } from "node:test";
import {
  hostEndpoint,
  labelMap,
  policy,
  profileRules,
  tier,
  workload,
  type KV,
  type State,
  update,
} from "@bulrush/calc/testing";
import type { NodeResource, Policy, Rule } from "@bulrush/model";
import { Explainer } from "./explainer.ts";
import type { Flow, FlowVerdict } from "./flow.ts";

const ALLOW: Rule = { action: "allow" };
const DENY: Rule = { action: "deny" };
const PASS: Rule = { action: "next-tier" };
const OPEN = profileRules("open", [ALLOW], [ALLOW]);

function node(name: string, address: string): KV {
  const value: NodeResource = {
    apiVersion: "projectcalico.org/v3",
    kind: "Node",
    metadata: { name },
    spec: { bgp: { ipv4Address: address } },
  };
  return { key: { type: "Resource", kind: "Node", namespace: "", name }, value };
}

/** Two nodes, each with a host endpoint and a workload whose profile allows all traffic. */
const TWO_HOSTS: State = [
  OPEN,
  node("one", "192.168.0.1/24"),
  node("two", "192.168.0.2/24"),
  hostEndpoint("eth0", { name: "eth0", labels: labelMap({ host: "one" }), profile_ids: ["open"] }, "one"),
  hostEndpoint(
    "eth0",
    {
      name: "eth0",
      labels: labelMap({ host: "two" }),
      profile_ids: ["open"],
      expected_ipv4_addrs: ["192.168.0.2"],
    },
    "two",
  ),
  workload("a", { profile_ids: ["open"], ipv4_nets: ["10.0.1.1/32"], labels: labelMap({ app: "a" }) }, "one"),
  workload("b", { profile_ids: ["open"], ipv4_nets: ["10.0.2.1/32"], labels: labelMap({ app: "b" }) }, "two"),
];

const FAILSAFE = Object.entries({
  FailsafeInboundHostPorts: "tcp:22,tcp:10.0.0.0/8:9000",
  FailsafeOutboundHostPorts: "udp:53",
}).map(([name, value]) => ({ key: { type: "GlobalConfig", name } as const, value }));

function explain(state: State, flow: Partial<Flow>): FlowVerdict {
  const explainer = new Explainer();
  explainer.update([...state, ...FAILSAFE].map(({ key, value }) => update(key, value)));
  const defaults = { source: { address: "1.1.1.1" }, destination: { host: "two" }, protocol: "tcp", port: 80 };
  return explainer.explain({ ...defaults, ...flow }, true);
}

const onTwo = (name: string, rules: readonly Rule[], value: Partial<Policy> = {}): KV =>
  policy(name, { selector: "host == 'two'", types: ["ingress"], inbound_rules: rules, ...value });
const onOne = (name: string, rules: readonly Rule[], value: Partial<Policy> = {}): KV =>
  policy(name, { selector: "host == 'one'", types: ["egress"], outbound_rules: rules, ...value });

/** Formats each host verdict as "verdict stage direction policy". */
function hostsOf({ hosts = [] }: FlowVerdict): string[] {
  return hosts.map(({ verdict, stage, direction, policy: policyId }) =>
    `${verdict} ${stage} ${direction} ${policyId}`.trim(),
  );
}

const INTO_HOST: Partial<Flow> = {};
const OUT_OF_HOST: Partial<Flow> = { source: { host: "one" }, destination: { address: "1.1.1.1" } };
const POD_TO_POD: Partial<Flow> = { source: { workload: "a" }, destination: { workload: "b" } };
const P = "GlobalNetworkPolicy";

const cases: readonly (readonly [
  title: string,
  policies: State,
  flow: Partial<Flow>,
  verdict: "allow" | "deny",
  hosts: readonly string[],
])[] = [
  ["the profile applies when there is no policy", [], INTO_HOST, "allow", ["allow normal ingress profile/open"]],
  [
    "normal policy applies to traffic to the host",
    [onTwo("p", [DENY])],
    INTO_HOST,
    "deny",
    [`deny normal ingress ${P}/p`],
  ],
  ["the tier denies when no rule matches", [onTwo("p", [])], INTO_HOST, "deny", ["deny normal ingress"]],
  [
    "a doNotTrack allow skips the later stages",
    [onTwo("u", [ALLOW], { untracked: true }), onTwo("p", [DENY])],
    INTO_HOST,
    "allow",
    [`allow untracked ingress ${P}/u`],
  ],
  [
    "doNotTrack policy ignores the tier's default action",
    [onTwo("u", [], { untracked: true }), onTwo("p", [DENY]), tier("default", { defaultAction: "Deny" })],
    INTO_HOST,
    "deny",
    ["none untracked ingress", `deny normal ingress ${P}/p`],
  ],
  [
    "preDNAT comes after doNotTrack and before normal",
    [onTwo("u", [PASS], { untracked: true }), onTwo("d", [DENY], { pre_dnat: true }), onTwo("p", [ALLOW])],
    INTO_HOST,
    "deny",
    ["none untracked ingress", `deny pre-dnat ingress ${P}/d`],
  ],
  [
    "a preDNAT allow skips normal policy",
    [onTwo("d", [ALLOW], { pre_dnat: true }), onTwo("p", [DENY])],
    INTO_HOST,
    "allow",
    [`allow pre-dnat ingress ${P}/d`],
  ],
  [
    "policy without applyOnForward ignores forwarded traffic",
    [onTwo("p", [DENY]), onOne("q", [DENY])],
    POD_TO_POD,
    "allow",
    [],
  ],
  [
    "applyOnForward applies to forwarded ingress traffic",
    [onTwo("p", [DENY], { apply_on_forward: true })],
    POD_TO_POD,
    "deny",
    [`deny forward ingress ${P}/p`],
  ],
  [
    "applyOnForward applies to forwarded egress traffic",
    [onOne("p", [DENY], { apply_on_forward: true })],
    POD_TO_POD,
    "deny",
    [`deny forward egress ${P}/p`],
  ],
  [
    "a tier with applyOnForward policy denies by default",
    [onTwo("p", [], { apply_on_forward: true })],
    POD_TO_POD,
    "deny",
    ["deny forward ingress"],
  ],
  [
    "workload policy decides when all forward tiers pass",
    [onTwo("p", [PASS], { apply_on_forward: true })],
    POD_TO_POD,
    "allow",
    ["none forward ingress"],
  ],
  [
    "doNotTrack and preDNAT also apply to forwarded traffic",
    [onTwo("u", [], { untracked: true }), onTwo("d", [DENY], { pre_dnat: true })],
    POD_TO_POD,
    "deny",
    ["none untracked ingress", `deny pre-dnat ingress ${P}/d`],
  ],
  [
    "egress traffic traverses doNotTrack and then normal policy",
    [onOne("u", [], { untracked: true }), onOne("p", [DENY])],
    OUT_OF_HOST,
    "deny",
    ["none untracked egress", `deny normal egress ${P}/p`],
  ],
  [
    "preDNAT does not apply to egress traffic",
    [onOne("d", [DENY], { pre_dnat: true })],
    OUT_OF_HOST,
    "allow",
    ["allow normal egress profile/open"],
  ],
  ["a failsafe port stays open", [onTwo("p", [DENY])], { port: 22 }, "allow", ["allow normal ingress"]],
  [
    "a failsafe match in the preDNAT stage continues to the normal stage",
    [onTwo("d", [DENY], { pre_dnat: true }), onTwo("p", [DENY])],
    { port: 22 },
    "allow",
    ["none pre-dnat ingress", "allow normal ingress"],
  ],
  [
    "a failsafe port is closed to peers outside its CIDR",
    [onTwo("p", [DENY])],
    { port: 9000 },
    "deny",
    [`deny normal ingress ${P}/p`],
  ],
  [
    "a failsafe port is open to peers in its CIDR",
    [onTwo("p", [DENY])],
    { source: { address: "10.9.9.9" }, port: 9000 },
    "allow",
    ["allow normal ingress"],
  ],
  [
    "forwarded traffic has no failsafe ports",
    [onTwo("p", [DENY], { apply_on_forward: true })],
    { ...POD_TO_POD, port: 22 },
    "deny",
    [`deny forward ingress ${P}/p`],
  ],
  [
    "an outbound failsafe port stays open",
    [onOne("p", [DENY])],
    { ...OUT_OF_HOST, protocol: "udp", port: 53 },
    "allow",
    ["allow normal egress"],
  ],
  [
    "an expected IP resolves to its host endpoint",
    [onTwo("p", [DENY])],
    { destination: { address: "192.168.0.2" } },
    "deny",
    [`deny normal ingress ${P}/p`],
  ],
  [
    "a node address resolves to its host",
    [policy("p", { selector: "host == 'one'", types: ["ingress"], inbound_rules: [DENY] })],
    { destination: { address: "192.168.0.1" } },
    "deny",
    [`deny normal ingress ${P}/p`],
  ],
  [
    "a host endpoint can be specified by name",
    [onTwo("p", [DENY])],
    { destination: { hostEndpoint: "two/eth0" } },
    "deny",
    [`deny normal ingress ${P}/p`],
  ],
  [
    "a rule matches the source node's address in host-to-host traffic",
    [onTwo("p", [{ action: "allow", src_nets: ["192.168.0.1/32"] }])],
    { source: { host: "one" } },
    "allow",
    ["allow normal egress profile/open", `allow normal ingress ${P}/p`],
  ],
];

for (const [title, policies, flow, verdict, hosts] of cases)
  test(`host endpoints: ${title}`, () => {
    const result = explain([...TWO_HOSTS, ...policies], flow);
    assert.deepEqual([result.verdict, hostsOf(result)], [verdict, hosts]);
  });

test("host endpoints: doNotTrack does not apply to a wildcard endpoint", () => {
  const state = [
    OPEN,
    hostEndpoint("all", { name: "*", labels: labelMap({ host: "two" }), profile_ids: ["open"] }, "two"),
    onTwo("u", [DENY], { untracked: true }),
  ];
  const result = explain(state, INTO_HOST);
  assert.deepEqual([result.verdict, hostsOf(result)], ["allow", ["allow normal ingress profile/open"]]);
});

/** Node "two" has a wildcard host endpoint and two workloads. Node "one" has no host endpoint. */
const WILDCARD: State = [
  OPEN,
  node("one", "192.168.0.1/24"),
  node("two", "192.168.0.2/24"),
  hostEndpoint("all", { name: "*", labels: labelMap({ host: "two" }), profile_ids: ["open"] }, "two"),
  workload("a", { profile_ids: ["open"], ipv4_nets: ["10.0.1.1/32"] }, "one"),
  workload("b", { profile_ids: ["open"], ipv4_nets: ["10.0.2.1/32"] }, "two"),
  workload("c", { profile_ids: ["open"], ipv4_nets: ["10.0.2.2/32"] }, "two"),
];

const DENY_EGRESS = { types: ["egress"], inbound_rules: [], outbound_rules: [DENY] } as const;

// These cases cover the issues projectcalico/vpp-dataplane#299 and projectcalico/calico#2232.
for (const [title, policies, flow, verdict, hosts] of [
  [
    "preDNAT applies to workload-to-host traffic",
    [onTwo("d", [DENY], { pre_dnat: true }), onTwo("p", [DENY]), onTwo("f", [DENY], { apply_on_forward: true })],
    { source: { workload: "b" } },
    "deny",
    [`deny pre-dnat ingress ${P}/d`],
  ],
  [
    "normal and applyOnForward policy ignore workload-to-host traffic",
    [onTwo("p", [DENY]), onTwo("f", [DENY], { apply_on_forward: true })],
    { source: { workload: "b" } },
    "allow",
    [],
  ],
  [
    "traffic forwarded from a workload traverses preDNAT and then applyOnForward",
    [onTwo("d", [], { pre_dnat: true }), onTwo("f", [DENY], { apply_on_forward: true })],
    { source: { workload: "b" }, destination: { address: "1.1.1.1" } },
    "deny",
    ["none pre-dnat ingress", `deny forward ingress ${P}/f`],
  ],
  [
    "a preDNAT allow skips ingress but not egress forward policy",
    [
      onTwo("d", [ALLOW], { pre_dnat: true }),
      onTwo("f", [DENY], { apply_on_forward: true }),
      onTwo("o", [], { ...DENY_EGRESS, apply_on_forward: true }),
    ],
    { source: { workload: "b" }, destination: { address: "1.1.1.1" } },
    "deny",
    [`allow pre-dnat ingress ${P}/d`, `deny forward egress ${P}/o`],
  ],
  [
    "applyOnForward applies between workloads on the same host",
    [onTwo("f", [PASS], { apply_on_forward: true }), onTwo("o", [], { ...DENY_EGRESS, apply_on_forward: true })],
    { source: { workload: "b" }, destination: { workload: "c" } },
    "deny",
    ["none forward ingress", `deny forward egress ${P}/o`],
  ],
  [
    "remote traffic to a workload traverses ingress and egress forward policy",
    [onTwo("f", [ALLOW], { apply_on_forward: true }), onTwo("o", [], { ...DENY_EGRESS, apply_on_forward: true })],
    { source: { workload: "a" }, destination: { workload: "b" } },
    "deny",
    [`allow forward ingress ${P}/f`, `deny forward egress ${P}/o`],
  ],
  [
    "the host reaches itself",
    [onTwo("d", [DENY], { pre_dnat: true }), onTwo("p", [DENY]), onTwo("o", [], DENY_EGRESS)],
    { source: { host: "two" } },
    "allow",
    [],
  ],
  [
    "the host reaches its own workloads",
    [onTwo("f", [DENY], { apply_on_forward: true }), onTwo("o", [], { ...DENY_EGRESS, apply_on_forward: true })],
    { source: { host: "two" }, destination: { workload: "b" } },
    "allow",
    [],
  ],
] as const satisfies typeof cases)
  test(`wildcard host endpoint: ${title}`, () => {
    const result = explain([...WILDCARD, ...policies], flow);
    assert.deepEqual([result.verdict, hostsOf(result)], [verdict, hosts]);
  });

test("host endpoints: selects the endpoint by address and notes an ambiguous choice", () => {
  const extraEndpoints = [
    hostEndpoint("eth1", { name: "eth1", profile_ids: [] }, "two"),
    hostEndpoint("all", { name: "*", profile_ids: [] }, "two"),
  ];
  const named = explain([...TWO_HOSTS, ...extraEndpoints], { destination: { address: "192.168.0.2" } });
  assert.deepEqual([named.verdict, named.hosts?.[0]?.endpoint, named.notes], ["allow", "two/eth0", undefined]);
  const assumed = explain([...TWO_HOSTS, ...extraEndpoints], INTO_HOST);
  assert.equal(assumed.hosts?.[0]?.endpoint, "two/eth0");
  assert.deepEqual(assumed.notes, [
    "two has several host endpoints; assuming that the packet traverses two/eth0, not two/all, two/eth1",
  ]);
});

test("host endpoints: traffic within a host skips named interfaces and gets a note", () => {
  const denyPolicy = onTwo("p", [DENY], { apply_on_forward: true });
  const toWorkload = explain([...TWO_HOSTS, denyPolicy], { source: { host: "two" }, destination: { workload: "b" } });
  assert.equal(toWorkload.hosts, undefined);
  const toHost = explain([...TWO_HOSTS, denyPolicy], { source: { workload: "b" } });
  assert.equal(toHost.hosts, undefined);
  assert.match(toHost.notes?.[0] ?? "", /DefaultEndpointToHostAction/);
});

test("a node reaches its own workloads however the flow names the node", () => {
  const closed = [...TWO_HOSTS, policy("closed", { selector: "all()", types: ["ingress"] })];
  for (const source of [{ host: "two" }, { hostEndpoint: "two/eth0" }, { address: "192.168.0.2" }]) {
    const verdictTo = (name: string): string => explain(closed, { source, destination: { workload: name } }).verdict;
    assert.deepEqual([verdictTo("b"), verdictTo("a")], ["allow", "deny"], JSON.stringify(source));
  }
});

test("host endpoints: reports the staged and next outcomes", () => {
  const staged = policy(
    "s",
    { selector: "host == 'two'", types: ["ingress"], inbound_rules: [DENY] },
    "StagedGlobalNetworkPolicy",
  );
  const result = explain([...TWO_HOSTS, staged], INTO_HOST);
  assert.deepEqual([result.verdict, result.staged], ["allow", "deny"]);
  assert.equal(result.hosts?.[0]?.staged?.policy, "StagedGlobalNetworkPolicy/s");
  assert.equal(result.hosts?.[0]?.next?.verdict, "deny", "the default deny follows the profile");
});

test("host endpoints: a staged policy changes which later stages are evaluated", () => {
  const staged = (name: string, rules: readonly Rule[], value: Partial<Policy>): KV =>
    policy(
      name,
      { selector: "host == 'two'", types: ["ingress"], inbound_rules: rules, ...value },
      "StagedGlobalNetworkPolicy",
    );
  const allowAdded = explain(
    [...TWO_HOSTS, staged("u", [ALLOW], { untracked: true }), staged("d", [DENY], { pre_dnat: true })],
    INTO_HOST,
  );
  assert.deepEqual(
    [allowAdded.verdict, allowAdded.staged],
    ["allow", "allow"],
    "the doNotTrack allow skips later stages",
  );
  const allowRemoved = explain(
    [...TWO_HOSTS, onTwo("u", [ALLOW], { untracked: true }), staged("u", [], { untracked: true }), onTwo("p", [DENY])],
    INTO_HOST,
  );
  assert.deepEqual(
    [allowRemoved.verdict, allowRemoved.staged],
    ["allow", "deny"],
    "normal policy applies once the allow is replaced",
  );
  assert.deepEqual(
    hostsOf(allowRemoved),
    [`allow untracked ingress ${P}/u`],
    "only currently evaluated stages are listed",
  );
});

test("host endpoints: an endpoint that names lo applies to the host's own traffic, and to no other", () => {
  const lo = hostEndpoint("lo", { name: "lo", labels: labelMap({ host: "two" }), profile_ids: ["open"] }, "two");
  const state = [OPEN, node("two", "192.168.0.2/24"), lo, onTwo("p", [DENY])];
  assert.equal(explain(state, { source: { host: "two" } }).verdict, "deny");
  assert.equal(explain(state, {}).verdict, "allow");
});

test("host endpoints: loopback ingress sees a host's own packet after DNAT, even in doNotTrack policy", () => {
  const lo = hostEndpoint("lo", { name: "lo", labels: labelMap({ host: "two" }), profile_ids: ["open"] }, "two");
  const toOwnBackend: Partial<Flow> = { source: { host: "two" }, original: { address: "10.96.0.1", port: 443 } };
  const verdictWith = (action: Rule, port: number): string => {
    const rule: Rule = { ...action, protocol: "tcp", dst_ports: [port] };
    return explain([...TWO_HOSTS, lo, onTwo("u", [rule], { untracked: true })], toOwnBackend).verdict;
  };
  assert.deepEqual([verdictWith(ALLOW, 80), verdictWith(ALLOW, 443)], ["allow", "allow"]);
  assert.deepEqual([verdictWith(DENY, 80), verdictWith(DENY, 443)], ["deny", "allow"]);
});
