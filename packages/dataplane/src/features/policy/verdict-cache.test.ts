import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { isCacheRenewal, renewsCache } from "../../testing/cache-renewal.ts";
import {
  IN_SYNC,
  ipSet,
  ipSetDelta,
  policy,
  policyId,
  rule,
  tier,
  workload,
  workloadRemove,
} from "../../testing/messages.ts";
import { CALICO, singlePodHost, transactionError } from "../../testing/single-pod-fixture.ts";

const P = policyId("np/default/p");
const peer = (index: number) => `10.65.1.${index}/32`;
const PEERS = Array.from({ length: 20 }, (_, index) => peer(index));
const RULES = [
  rule("deny", { src_ip_set_ids: ["denied"] }),
  rule("pass", { src_ip_set_ids: ["passed"] }),
  rule("allow", { src_ip_set_ids: ["allowed"] }),
  rule("allow", { not_src_ip_set_ids: ["excluded"] }),
];
const MESSAGES = [
  ...["allowed", "denied", "passed", "excluded"].map((id) => ipSet(id, "NET", ...PEERS)),
  policy(P, RULES),
  workload("a", { ipv4_nets: ["10.65.0.7/32"], tiers: [tier("default", [P])] }),
  IN_SYNC,
];
const revoke = (index: number) => ipSetDelta("allowed", [], [peer(index)]);

/** Starts a dataplane that has its full burst of renewals left. `written` returns its transactions from then on. */
async function start(t: TestContext, settings = {}) {
  const host = singlePodHost();
  const dataplane = host.start(settings);
  t.after(() => dataplane.stop());
  await host.send(dataplane, ...MESSAGES);
  await host.advance(2000);
  const before = host.nft.transactions.length;
  return { dataplane, host, written: () => host.nft.transactions.slice(before) };
}

describe("the verdict cache", () => {
  for (const [change, message, renews] of [
    ["an Allow rule's set loses a member", revoke(0), true],
    ["a Deny rule's set gains a member", ipSetDelta("denied", [peer(99)]), true],
    ["a Pass rule's set gains a member", ipSetDelta("passed", [peer(99)]), true],
    ["an excluded set gains a member", ipSet("excluded", "NET", ...PEERS, peer(99)), true],
    ["a policy loses a rule", policy(P, RULES.slice(0, 2)), true],
    ["a pod loses its policy", workload("a", { ipv4_nets: ["10.65.0.7/32"] }), true],
    ["a pod is deleted", workloadRemove("a"), true],
    ["an Allow rule's set gains a member", ipSetDelta("allowed", [peer(99)]), false],
    ["a policy is sent again", policy(P, RULES), false],
  ] as const)
    it(`is ${renews ? "renewed" : "kept"} when ${change}`, async (t) => {
      const { dataplane, host, written } = await start(t);
      await host.send(dataplane, message);
      assert.equal(written().filter(renewsCache).length, renews ? 1 : 0);
    });

  it("is renewed in the transaction of a small change", async (t) => {
    const { dataplane, host, written } = await start(t);
    await host.send(dataplane, revoke(0));
    assert.deepEqual([written().map(renewsCache), written().map(isCacheRenewal)], [[true], [false]]);
  });

  it("is renewed after a large change", async (t) => {
    const { dataplane, host, written } = await start(t);
    const members = Array.from({ length: 1000 }, (_, i) => `10.70.${i >> 8}.${i & 255}/32`);
    await host.send(dataplane, ipSetDelta("denied", members));
    assert.deepEqual(written().map(renewsCache), [false, true]);
  });

  it("is renewed although the first attempt fails", async (t) => {
    const { dataplane, host, written } = await start(t);
    host.nft.failRuns(transactionError(), 1);
    await host.send(dataplane, revoke(0));
    await host.advance(200);
    assert.deepEqual(written().map(renewsCache).at(-1), true);
  });

  it("is renewed after a repair", async (t) => {
    const { host, written } = await start(t);
    await host.editAndNotify((transaction) => transaction.flushChain(CALICO, "filter-cali-tw-calia"));
    assert.deepEqual(written().map(isCacheRenewal).slice(-2), [false, true]);
  });

  it("is renewed 10 times at once and then once a second, and the mark waits for it", async (t) => {
    const { dataplane, host, written } = await start(t);
    const renewals = () => written().filter(renewsCache).length;
    for (let index = 0; index < 12; index++) {
      await host.send(dataplane, revoke(index));
      await host.advance(50);
    }
    dataplane.mark(1);
    await host.advance(350);
    assert.deepEqual([renewals(), host.applied], [10, []]);
    assert.equal(host.rulesetDiff([...MESSAGES, ipSet("allowed", "NET", ...PEERS.slice(12))]), "");
    await host.advance(100);
    assert.deepEqual([renewals(), host.applied], [11, [1]]);
    await host.send(dataplane, revoke(12));
    await host.advance(900);
    assert.equal(renewals(), 11);
    await host.advance(100);
    assert.equal(renewals(), 12);
  });

  it("delays no mark without revocation", async (t) => {
    const { dataplane, host, written } = await start(t, { TerminateDeniedConnections: "false" });
    await host.send(dataplane, revoke(0));
    dataplane.mark(1);
    await host.advance(100);
    assert.deepEqual([written().map(renewsCache), host.applied], [[false], [1]]);
  });
});
