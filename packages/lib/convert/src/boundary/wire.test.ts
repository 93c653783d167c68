import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Key, LAST_TIER, type Policy, type Update, validateV1, type Value } from "@bulrush/model";
import fc from "fast-check";
import { createWireValidator } from "./wire.ts";

const POLICY = { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "p" } as const;
const TIER: Key = { type: "Tier", name: "t" };
const SET: Key = { type: "NetworkSet", name: "s" };
const WORKLOAD: Key = { type: "WorkloadEndpoint", hostname: "h", orchestrator: "k8s", workload: "w", endpoint: "e" };
const HOST: Key = { type: "HostEndpoint", hostname: "h", endpoint: "e" };
const GROUP: Key = { type: "PeerGroup", name: "g" };
const NODE: Key = { type: "Resource", kind: "Node", namespace: "", name: "h" };

const GOOD = { tier: "default", selector: "has(a)", inbound_rules: [{ action: "allow" }], outbound_rules: [] };
const BAD = { ...GOOD, inbound_rules: [{ action: "allow", src_selector: "(" }] };
const FAIL_CLOSED = { ...GOOD, inbound_rules: [] };

/** Sends successive values of one key through a new validator. */
function send(key: Key, ...values: unknown[]): { values: unknown[]; outcomes: string[] } {
  const outcomes: string[] = [];
  const validate = createWireValidator((_update, _issues, outcome) => outcomes.push(outcome));
  const updates = values.map(
    (value): Update => ({ key, path: formatKey(key), value: value as Value, revision: "1", type: "updated" }),
  );
  return { values: validate(updates).map(({ value }) => value), outcomes };
}

test("replaces an invalid policy with its fallback, whatever preceded it", () => {
  assert.deepEqual(send(POLICY, GOOD, BAD, undefined, BAD), {
    values: [GOOD, FAIL_CLOSED, undefined, FAIL_CLOSED],
    outcomes: ["fallback", "fallback"],
  });
});

test("replaces one fallback with the next", () => {
  const selector = "has(c)";
  assert.deepEqual(send(POLICY, BAD, { ...BAD, selector }).values, [FAIL_CLOSED, { ...FAIL_CLOSED, selector }]);
});

test("removes a workload endpoint that becomes invalid", () => {
  assert.deepEqual(send(WORKLOAD, { name: "cali1" }, { name: "" }), {
    values: [{ name: "cali1" }, undefined],
    outcomes: ["removed"],
  });
});

test("limits a policy with an invalid selector to the scope of its key", () => {
  const key = { ...POLICY, kind: "KubernetesNetworkPolicy", namespace: "shop" } as const;
  const selector = "projectcalico.org/orchestrator == 'k8s' && projectcalico.org/namespace == 'shop'";
  assert.deepEqual(send(key, { ...BAD, selector: "(" }).values, [{ ...FAIL_CLOSED, selector, tier: LAST_TIER }]);
});

test("removes null fields, which would crash the calculation graph", () => {
  const received = { ...GOOD, types: null, inbound_rules: [{ action: "allow", protocol: null }] };
  assert.deepEqual(send(POLICY, received), { values: [GOOD], outcomes: [] });
});

const INVALID_CONDITIONS: readonly object[] = [
  { ip_version: 5 },
  { src_nets: ["10.0.0.0/8", "x"] },
  { "!dst_nets": ["10.0.0.0/33"] },
  { dst_ports: [65_536] },
  { dst_ports: [1.5] },
  { "!src_ports": ["90:80"] },
  { "!protocol": 256 },
  { "!protocol": "tpc" },
  { icmp_type: 256, icmp_code: 0 },
  { dst_service: "db", dst_service_ns: 7 },
  { domains: ["example.org"] },
  { dst_domains: ["*"] },
];

for (const condition of INVALID_CONDITIONS) {
  test(`drops allow and log rules and widens other rules with ${JSON.stringify(condition)}`, () => {
    const rules = ["allow", "log", "", "deny", "next-tier", "permit"].map((action) => ({
      action,
      protocol: "tcp",
      ...condition,
    }));
    const [policy] = send(POLICY, { ...GOOD, inbound_rules: rules }).values as Policy[];
    const deny = { action: "deny", protocol: "tcp" };
    assert.deepEqual(policy?.inbound_rules, [deny, deny, deny, deny]);
  });
}

const name = "eth0";
const metadata = { name: "h" };
const INVALID_VALUES: readonly (readonly [key: Key, value: unknown, forwarded: unknown])[] = [
  [TIER, { order: 5, defaultAction: "Maybe" }, { order: 5, defaultAction: "Deny" }],
  [TIER, "x", { order: -Number.MAX_VALUE, defaultAction: "Deny" }],
  [WORKLOAD, { name, ipv4_nets: ["fd00::1/128"] }, undefined],
  [WORKLOAD, { name, allow_spoofed_source_ips: ["x"] }, undefined],
  [WORKLOAD, { name, mac: "aa-bb-cc-dd-ee-ff" }, { name }],
  [
    WORKLOAD,
    { name, qosControls: { dscp: 64, egressBandwidth: -1, ingressBurst: 0.5, ingressPacketRate: 2 ** 32 } },
    { name, qosControls: {} },
  ],
  [HOST, { name, expected_ipv4_addrs: ["::1", "10.0.0.1"] }, { name, expected_ipv4_addrs: ["10.0.0.1"] }],
  [HOST, { name, qosControls: { dscp: -1 } }, { name, qosControls: {} }],
  [
    { type: "Wireguard", hostname: "h" },
    { publicKey: "x", interfaceIPv4Addr: "10.0.0.1" },
    { interfaceIPv4Addr: "10.0.0.1" },
  ],
  [
    NODE,
    { metadata, spec: { bgp: { ipv4Address: "::1/64", ipv6Address: "fd00::1/64" } } },
    { metadata, spec: { bgp: { ipv6Address: "fd00::1/64" } } },
  ],
  [{ type: "HostConfig", hostname: "h", name: "VXLANTunnelMACAddr" }, "x", undefined],
  [{ type: "HostConfig", hostname: "h", name: "IPv4VXLANTunnelAddr" }, "fd00::1", undefined],
  [{ type: "Block", cidr: "10.0.0.0/26" }, { cidr: "x" }, undefined],
  [{ type: "IPPool", cidr: "10.0.0.0/8" }, { cidr: "x" }, undefined],
  [{ type: "ProfileRules", name: "p" }, BAD, FAIL_CLOSED],
  [SET, { nets: ["10.0.0.1/99", "x", "10.1.0.0/16"] }, { nets: ["10.0.0.1", "10.1.0.0/16"] }],
  [HOST, { name: 5 }, { name: "*" }],
  [
    GROUP,
    {
      nets: ["10.0.0.0/8", "10.0.0.2/32", "fd00:0::1/128", "10.0.0.4/32", "fd00::/32", "fd00::6/128"],
      hosts: ["a", "b", "c", 4, "e", "f"],
    },
    { nets: ["10.0.0.2/32", "fd00::6/128"], hosts: ["b", "f"] },
  ],
  [GROUP, { nets: ["10.0.0.1/32", "x"], hosts: ["a"] }, undefined],
  [GROUP, { nets: ["10.0.0.1/32"], hosts: [] }, undefined],
  [GROUP, { nets: ["10.0.0.1/32"], hosts: ["a"], profile_ids: [""] }, undefined],
  [GROUP, null, undefined],
  [{ type: "Scope" }, { namespaces: ["a", 1] }, { namespaces: [] }],
  [{ type: "Regrouping" }, "yes", true],
  [{ type: "ClusterCounts" }, { hosts: -1 }, undefined],
  [{ type: "ReadyFlag" }, "perhaps", true],
  [{ type: "GlobalConfig", name: "InterfacePrefix" }, ["eni"], '["eni"]'],
];

for (const [key, value, forwarded] of INVALID_VALUES) {
  test(`forwards the ${key.type} ${JSON.stringify(value)} as ${JSON.stringify(forwarded)}`, () => {
    assert.deepEqual(send(key, value).values, [forwarded]);
  });
}

test("forwards a valid policy for any input", () => {
  const field = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom<unknown>("deny", "tcp", [80], true));
  const rule = fc.dictionary(
    fc.constantFrom("action", "protocol", "dst_ports", "icmp_code", "http", "__proto__"),
    field,
  );
  const names = fc.constantFrom(...Object.keys(GOOD), "order", "types", "untracked", "pre_dnat", "annotations");
  fc.assert(
    fc.property(fc.oneof(field, fc.dictionary(names, fc.oneof(field, fc.array(rule, { maxLength: 3 })))), (value) => {
      assert.deepEqual(validateV1(POLICY, send(POLICY, value).values[0]), []);
    }),
    { numRuns: 500 },
  );
});
