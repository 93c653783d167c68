import assert from "node:assert/strict";
import { test } from "node:test";
import { type Address, formatAddress, parseAddress } from "@bulrush/ip";
import type { DataplaneRule } from "@bulrush/proto";
import { matchRule, type RuleContext } from "./match-rule.ts";

const [MEMBER, OTHER] = ["192.0.2.1", "198.51.100.1"];
const only = (address: Address) => (formatAddress(address) === MEMBER ? MEMBER : undefined);
const state = {
  policies: new Map(),
  profiles: new Map(),
  ipSets: { get: () => ({ findAddress: only, findPort: only }) },
};
const HTTPS = [{ first: 443, last: 443 }];
const RESOLVED = { isResolved: () => true };

function matches(rule: Partial<DataplaneRule>, to: string, port: number, more: Partial<RuleContext> = {}): boolean {
  const addresses = { source: parseAddress("10.0.0.1"), destination: parseAddress(to) };
  const packet = { ipVersion: 4, ...addresses, protocol: 6, sourcePort: 50_000, port, icmp: undefined } as const;
  const full = { action: "allow", ip_version: "ANY", rule_id: "", dst_domains: ["example.com"], ...rule } as const;
  return matchRule(full, { state, packet, ...more }).outcome === "matched";
}

test("a destination matches a rule's IP set or its names, and the other conditions apply to both", () => {
  const rule = { dst_ip_set_ids: ["set"], dst_ports: HTTPS };
  assert.ok(matches(rule, MEMBER, 443));
  assert.ok(matches(rule, OTHER, 443, RESOLVED));
  assert.ok(!matches(rule, OTHER, 443));
  assert.ok(!matches(rule, MEMBER, 80));
  assert.ok(!matches(rule, OTHER, 80, RESOLVED));
  assert.ok(!matches({ ...rule, not_dst_net: [`${OTHER}/32`] }, OTHER, 443, RESOLVED));
});

test("only a match by name compares numeric ports with the port before DNAT", () => {
  const translated = { ...RESOLVED, originalPort: 443 };
  assert.ok(matches({ dst_ports: HTTPS }, OTHER, 8443, translated));
  assert.ok(!matches({ dst_ports: HTTPS }, OTHER, 443, { ...RESOLVED, originalPort: 80 }));
  assert.ok(!matches({ not_dst_ports: HTTPS }, OTHER, 8443, translated));
  assert.ok(!matches({ dst_ip_set_ids: ["set"], dst_ports: HTTPS }, MEMBER, 8443, { originalPort: 443 }));
});
