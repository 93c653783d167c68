import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { testConfig } from "./config.ts";
import { hostEndpoint, ipSet, policy, policyId, profile, rule, tier, workload } from "./messages.ts";
import { renderRuleset } from "../features/policy/render-ruleset.ts";
import { type FirstPacket, type Outcome, PacketEvaluator } from "./packet-evaluator.ts";

const P = policyId("np/default/p");
const TCP = { name: "tcp" } as const;
const OPEN = profile("open", [rule("allow")], [rule("allow")]);
const PACKET: FirstPacket = {
  family: 4,
  inInterface: "eth0",
  outInterface: "calia",
  source: "10.65.9.9",
  destination: "10.65.0.2",
  protocol: 6,
  sourcePort: 40000,
  destinationPort: 80,
  status: 0,
};

/** Returns the outcome for a packet forwarded to pod `a` under a policy with the given ingress rules. */
function evaluate(
  rules: readonly ReturnType<typeof rule>[],
  packet: Partial<FirstPacket> = {},
  extraMessages: readonly ToDataplane[] = [],
  fields: Parameters<typeof workload>[1] = {},
): Outcome {
  const messages = [
    ...extraMessages,
    policy(P, rules),
    OPEN,
    workload("a", { profile_ids: ["open"], tiers: [tier("default", [P])], ...fields }),
  ];
  const family = packet.family ?? 4;
  const table =
    renderRuleset(messages, testConfig()).find((candidate) => candidate.family === (family === 4 ? "ip" : "ip6")) ??
    assert.fail();
  return new PacketEvaluator(table).evaluate({ ...PACKET, ...packet }, [["filter-FORWARD"]]);
}

const ports = (...numbers: readonly number[]) => numbers.map((number) => ({ first: number, last: number }));

describe("PacketEvaluator", () => {
  it("accepts packets that a rule allows and drops the rest", () => {
    const web = [rule("allow", { protocol: TCP, dst_ports: ports(80) })];
    assert.equal(evaluate(web), "accept");
    assert.equal(evaluate(web, { destinationPort: 81 }), "drop");
    assert.equal(evaluate(web, { protocol: 17 }), "drop");
  });

  it("matches long port lists, port ranges and negated ports", () => {
    const many = [
      rule("allow", { protocol: TCP, dst_ports: ports(...Array.from({ length: 40 }, (_, i) => 1000 + 2 * i)) }),
    ];
    assert.equal(evaluate(many, { destinationPort: 1078 }), "accept");
    assert.equal(evaluate(many, { destinationPort: 1079 }), "drop");
    const range = [rule("allow", { protocol: TCP, dst_ports: [{ first: 70, last: 90 }], not_dst_ports: ports(80) })];
    assert.equal(evaluate(range, { destinationPort: 79 }), "accept");
    assert.equal(evaluate(range), "drop");
  });

  it("matches addresses and CIDRs in IP sets, including negated sets", () => {
    const sets = [ipSet("s:x", "NET", "10.65.9.9/32", "172.16.0.0/12"), ipSet("s:y", "NET", "10.66.0.0/16")];
    const from = [rule("allow", { src_ip_set_ids: ["s:x"], not_src_ip_set_ids: ["s:y"] })];
    for (const [source, outcome] of [
      ["10.65.9.9", "accept"],
      ["172.31.255.1", "accept"],
      ["172.32.0.1", "drop"],
      ["10.66.3.3", "drop"],
    ] as const)
      assert.equal(evaluate(from, { source }, sets), outcome, source);
  });

  it("matches named ports by address, protocol and port", () => {
    const sets = [ipSet("n:web", "IP_AND_PORT", "10.65.0.2,tcp:80", "10.65.0.2,udp:53")];
    const named = [rule("allow", { dst_named_port_ip_set_ids: ["n:web"] })];
    assert.equal(evaluate(named, {}, sets), "accept");
    assert.equal(evaluate(named, { protocol: 17, destinationPort: 53 }, sets), "accept");
    assert.equal(evaluate(named, { protocol: 17 }, sets), "drop");
  });

  it("matches IPv4 and IPv6 CIDRs", () => {
    const nets = [rule("allow", { src_net: ["10.65.0.0/16", "fd65::/64"] })];
    assert.equal(evaluate(nets), "accept");
    assert.equal(evaluate(nets, { source: "10.64.0.1" }), "drop");
    assert.equal(evaluate(nets, { family: 6, source: "fd65::9", destination: "fd65::2" }), "accept");
    assert.equal(evaluate(nets, { family: 6, source: "fd66::9", destination: "fd65::2" }), "drop");
  });

  it("follows deny, pass and the order of rules", () => {
    const deny = rule("deny", { protocol: TCP, dst_ports: ports(80) });
    assert.equal(evaluate([deny, rule("allow")]), "drop");
    assert.equal(evaluate([rule("allow"), deny]), "accept");
    assert.equal(evaluate([rule("pass")]), "accept", "the profile decides");
    assert.equal(evaluate([rule("pass")], {}, [], { profile_ids: [] }), "drop");
  });

  it("evaluates both local pods' policy, and drops on an interface without an endpoint", () => {
    const inside = { inInterface: "calia", outInterface: "calib" };
    const other = workload("b", { profile_ids: ["open"] });
    assert.equal(evaluate([], inside, [other]), "accept");
    assert.equal(evaluate([], { ...inside, outInterface: "calic" }, [other]), "drop");
    assert.equal(evaluate([rule("deny")], { ...inside, inInterface: "calib", outInterface: "calia" }, [other]), "drop");
  });

  it("returns unknown when a rule matches on a field that the flow does not provide", () => {
    const icmp = [rule("allow", { protocol: { name: "icmp" }, icmp: { type: 8 } })];
    const ping = { protocol: 1, sourcePort: undefined, destinationPort: undefined };
    assert.equal(evaluate(icmp, ping), "unknown");
    assert.equal(evaluate([rule("allow", { protocol: { name: "icmp" } })], ping), "accept");
    assert.equal(evaluate([rule("allow", { protocol: TCP })], ping), "drop");
  });

  it("assumes that rate and connection limits are not reached", () => {
    const qos = { qos_controls: { ingressMaxConnections: 1, ingressPacketRate: 1 } };
    assert.equal(evaluate([rule("allow")], {}, [], qos), "accept");
    assert.equal(evaluate([rule("deny")], {}, [], qos), "drop");
  });

  it("evaluates host traffic against host endpoint policy, with failsafe ports open", () => {
    const messages = [
      policy(policyId("gnp/q"), [rule("allow", { protocol: TCP, dst_ports: ports(7000) })], []),
      hostEndpoint("eth0", { name: "eth0", tiers: [tier("default", [policyId("gnp/q")], [policyId("gnp/q")])] }),
    ];
    const table = renderRuleset(messages, testConfig())[0] ?? assert.fail();
    const input = (destinationPort: number): Outcome =>
      new PacketEvaluator(table).evaluate({ ...PACKET, outInterface: "", destinationPort }, [
        ["mangle-PREROUTING"],
        ["filter-INPUT"],
      ]);
    assert.deepEqual([input(7000), input(7001), input(22)], ["accept", "drop", "accept"]);
  });
});
