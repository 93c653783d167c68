import assert from "node:assert/strict";
import { test } from "node:test";
import type { ObservedFlow } from "../../api/flow-record.ts";
import type { Resolution } from "../../api/resolution.ts";
import { policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { DeniedNames } from "./denied-names.ts";
import { ALLOWED } from "./tally.ts";

const [ENFORCED, STAGED, ELSEWHERE] = [policyId("gnp/a"), policyId("sgnp/b"), policyId("gnp/c")];
const ADDRESS = "203.0.113.1";
const DENIED: ObservedFlow = {
  decision: { ...ALLOWED, verdict: "deny" },
  direction: "egress",
  ipVersion: 4,
  count: 1,
  answered: 0,
  firstMs: 0,
  lastMs: 0,
  source: "10.65.0.1",
  destination: ADDRESS,
  protocol: "tcp",
  port: 443,
};
const OPEN: Resolution = {
  pod: "default/a",
  podAddress: DENIED.source,
  names: ["alias.test", "api.example.com"],
  address: ADDRESS,
  expiresInMs: 1000,
};

function describe(flow: Partial<ObservedFlow>, ...resolutions: Resolution[]): string | undefined {
  const names = new DeniedNames(() => resolutions);
  const allow = (pattern: string, port: number) =>
    rule("allow", { dst_domains: [pattern], protocol: { number: 6 }, dst_ports: [{ first: port, last: port }] });
  names.onUpdate(policy(ENFORCED, [], [allow("*.example.com", 443), allow("example.org", 80)]));
  for (const id of [STAGED, ELSEWHERE]) names.onUpdate(policy(id, [], [allow("*.example.com", 80)]));
  const { endpoint } = workload("a", { tiers: [tier("default", [], [ENFORCED, STAGED])] });
  const resolved = names.describe({ ...DENIED, ...flow }, endpoint);
  return resolved && `${resolved.domain}: ${resolved.domainReason}`;
}

test("a denial of an open address blames the port unless an enforced rule of the pod has the name and the port", () => {
  assert.match(describe({}, OPEN) ?? "", /^alias\.test: the name is allowed, but by a later rule or .* conditions/);
  for (const flow of [{ port: 80 }, { protocol: "udp" }])
    assert.equal(describe(flow, OPEN), "alias.test: the name is allowed, but not on this port");
  assert.match(describe({ destination: "10.65.1.1", port: 8443 }, OPEN) ?? "", /later rule or .* conditions/);
});

test("a denial of a closed address has the reason, unless another name has opened the address", () => {
  const closed: Resolution = { ...OPEN, names: ["other.test"], expiresInMs: 9000, closed: "untrusted-resolver" };
  assert.match(describe({}, closed) ?? "", /^other\.test: the address is closed because .* DNSTrustedServers$/);
  assert.match(describe({}, closed, OPEN) ?? "", /^alias\.test: the name is allowed/);
});

test("only the egress denial of a resolved address has a name", () => {
  const others = [describe({}), describe({ decision: ALLOWED }, OPEN), describe({ direction: "ingress" }, OPEN)];
  assert.deepEqual(others, [undefined, undefined, undefined]);
});
