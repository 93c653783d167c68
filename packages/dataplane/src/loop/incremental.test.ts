import assert from "node:assert/strict";
import { it } from "node:test";
import type { DataplaneRule, DataplaneWorkloadEndpoint, TierInfo, ToDataplane } from "@bulrush/proto";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { FakeHost } from "../testing/fake-host.ts";
import {
  clusterRoute,
  encapsulation,
  hostEndpoint,
  IN_SYNC,
  ipSet,
  ipSetDelta,
  policy,
  policyId,
  profile,
  rule,
  tier,
  tunnelEndpoint,
  workload,
  workloadRemove,
} from "../testing/messages.ts";

/**
 * Property test: for any order and timing of updates, incremental programming produces the same ruleset as rendering
 * the final state. The generators follow the calculation graph's contract: an object is sent before any reference to it
 * and is not removed while referenced.
 */

const SETS = ["s:a", "s:b"];
const POLICIES = ["gnp/p", "np/default/q", "sgnp/r"];
const MEMBERS = ["10.65.0.1/32", "10.65.0.2/32", "10.66.0.0/16", "10.67.0.0/16", "fd65::1/128", "fd66::/64"];
const PODS = ["a", "b", "c"];

const SETTINGS = {
  FelixHostname: "oak",
  WorkloadSourceSpoofing: "Any",
} as const;

const members = fc.subarray(MEMBERS);
const setIds = fc.subarray(SETS);

const rules: fc.Arbitrary<DataplaneRule[]> = fc.array(
  fc
    .record({
      action: fc.constantFrom("allow", "deny", "pass", "log"),
      src_ip_set_ids: setIds,
      not_dst_ip_set_ids: setIds,
      src_net: fc.subarray(["10.0.0.0/8", "fd00::/8"]),
    })
    .map(({ action, ...fields }) => rule(action, fields)),
  { maxLength: 3 },
);

const tiers: fc.Arbitrary<TierInfo[]> = fc
  .record({ ingress: fc.subarray(POLICIES), egress: fc.subarray(POLICIES), end: fc.constantFrom("Deny", "Pass") })
  .map(({ ingress, egress, end }) => {
    const ids = (names: string[]) => names.map((name) => policyId(name));
    return ingress.length + egress.length === 0 ? [] : [tier("default", ids(ingress), ids(egress), end)];
  });

/** Generates the workload endpoint fields that are unrelated to policy. */
const extras: fc.Arbitrary<Partial<DataplaneWorkloadEndpoint>> = fc.record(
  {
    state: fc.constantFrom("active", "inactive"),
    qos_controls: fc.record(
      {
        ingressPacketRate: fc.constantFrom(0, 5, 9),
        egressPacketRate: fc.constant(7),
        egressMaxConnections: fc.constant(3),
      },
      { requiredKeys: [] },
    ),
    qos_policies: fc.constantFrom([], [{ destination: "", dscp: 8 }], [{ destination: "", dscp: 46 }]),
    ipv6_nets: fc.constantFrom([], ["fd65::7/128"]),
    allow_spoofed_source_prefixes: fc.constantFrom([], ["8.8.8.0/24"]),
  },
  { requiredKeys: [] },
);

/** Generates the tunnel, IP pool and mesh updates that affect the node-wide chains. */
const networkUpdates: fc.Arbitrary<ToDataplane> = fc.oneof(
  fc
    .record({ ipip_enabled: fc.boolean(), vxlan_enabled: fc.boolean(), vxlan_enabled_v6: fc.boolean() })
    .map(encapsulation),
  fc.constantFrom<ToDataplane>(
    tunnelEndpoint("oak", "10.66.0.0, 66:00:00:00:00:0a, 192.168.0.1", "fd66::, 66:00:00:00:00:0a, fd00::1"),
    tunnelEndpoint("elm", "10.66.1.0, 66:00:00:00:00:0b, 192.168.0.2"),
    { msg: "VXLANTunnelEndpointRemove", node: "oak" },
    clusterRoute("10.66.2.1/32", {
      types: ["LOCAL_TUNNEL"],
      tunnel_type: { ipip: true, vxlan: false, wireguard: false },
    }),
    { msg: "RouteRemove", dst: "10.66.2.1/32" },
    { msg: "IPAMPoolRemove", id: "pool" },
  ),
  fc.tuple(fc.constantFrom("10.65.0.0/16", "fd65::/64"), fc.boolean()).map(
    ([cidr, masquerade]): ToDataplane => ({
      msg: "IPAMPoolUpdate",
      id: "pool",
      pool: { cidr, masquerade, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
    }),
  ),
);

const step: fc.Arbitrary<ToDataplane> = fc.oneof(
  networkUpdates,
  fc.tuple(fc.constantFrom(...SETS), members).map(([id, list]) => ipSet(id, "NET", ...list)),
  fc.tuple(fc.constantFrom(...SETS), members, members).map(([id, added, removed]) =>
    ipSetDelta(
      id,
      added,
      removed.filter((member) => !added.includes(member)),
    ),
  ),
  fc
    // Policies that share a selector are grouped.
    .tuple(fc.constantFrom(...POLICIES), rules, rules, fc.constantFrom("all()", "has(x)"))
    .map(([name, inbound, outbound, selector]) =>
      policy(policyId(name), inbound, outbound, { original_selector: selector }),
    ),
  rules.map((inbound) => profile("prof", inbound)),
  fc
    .tuple(fc.constantFrom(...PODS), tiers, fc.constantFrom("cali1", "cali2", "cali3"), extras)
    .map(([name, list, iface, fields]) =>
      workload(name, { name: iface, tiers: list, profile_ids: ["prof"], ipv4_nets: ["10.65.0.7/32"], ...fields }),
    ),
  fc.constantFrom(...PODS).map((name) => workloadRemove(name)),
  fc
    .tuple(fc.constantFrom("eth0", "*"), tiers, tiers, fc.constantFrom([], [{ destination: "", dscp: 10 }]))
    .map(([name, list, forward, policies]) =>
      hostEndpoint("hep", {
        name,
        tiers: list,
        forward_tiers: forward,
        expected_ipv4_addrs: ["192.168.0.1"],
        qos_policies: policies,
      }),
    ),
  fc.constant<ToDataplane>({ msg: "HostEndpointRemove", id: "hep" }),
);

/** IP sets, policies and a profile that are sent first, so that the generated updates can refer to them. */
const PREREQUISITES: readonly ToDataplane[] = [
  ...SETS.map((id) => ipSet(id, "NET")),
  ...POLICIES.map((name) => policy(policyId(name), [])),
  profile("prof", []),
];

it("incremental updates produce the same ruleset as renderRuleset() on the final state", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(step, fc.boolean()), { maxLength: 25 }), async (steps) => {
      const host = new FakeHost();
      // tunl0 cannot be deleted, so it stays guarded after IPIP is turned off. renderRuleset() knows no devices.
      host.routes.missingKinds.add("ipip");
      const dataplane = host.start(SETTINGS);
      await host.send(dataplane, ...PREREQUISITES, IN_SYNC);
      const messages: ToDataplane[] = [...PREREQUISITES];
      for (const [message, applyNow] of steps) {
        messages.push(message);
        await host.send(dataplane, message);
        if (applyNow) await host.clock.advance(100);
      }
      await host.advance(200);
      await dataplane.stop();
      assert.deepEqual(host.fatal, []);
      assert.equal(host.rulesetDiff(messages, SETTINGS), "");
    }),
    { numRuns: IS_LONG ? 300 : 30 },
  );
});
