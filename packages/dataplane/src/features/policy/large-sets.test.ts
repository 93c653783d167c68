import assert from "node:assert/strict";
import { test } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import type { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, ipSetDelta, policy, policyId, rule } from "../../testing/messages.ts";
import { CALICO, POD, POLICY, PROFILE, singlePodHost } from "../../testing/single-pod-fixture.ts";

const CIDRS = Array.from({ length: 66_000 }, (_, i) => `${32 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}.0/25`);

const initial = (members: readonly string[]): ToDataplane[] => [
  { msg: "IPSetUpdate", id: "s:web", type: "NET", members },
  POLICY,
  PROFILE,
  POD,
  IN_SYNC,
];
const setsOf = (host: FakeHost) =>
  [...(host.table()?.sets.values() ?? [])].filter(({ name }) => name.includes("s-web"));
const elementsOf = (host: FakeHost): string[] =>
  setsOf(host)
    .flatMap(({ elements }) => [...elements])
    .sort();

test("shards a set as it grows, moves CIDRs between shards, and joins it as it shrinks", async () => {
  const host = singlePodHost();
  const dataplane = host.start();
  const update = (message: ToDataplane): Promise<void> => host.send(dataplane, message).then(() => host.advance(100));
  await host.send(dataplane, ...initial(CIDRS.slice(0, 100)));
  await update(ipSetDelta("s:web", CIDRS.slice(100)));
  assert.equal(setsOf(host).length, 16);
  assert.ok(setsOf(host).every(({ elements }) => elements.size < (1.2 * CIDRS.length) / 16));

  // Each wider CIDR overlaps the one that it replaces, in the same shard or another.
  const widened = CIDRS.map((cidr, i) => (i < 200 ? cidr.replace("/25", "/24") : cidr));
  await update(ipSetDelta("s:web", widened.slice(0, 200), CIDRS.slice(0, 200)));
  assert.deepEqual(elementsOf(host), widened.toSorted());

  await update(ipSetDelta("s:web", CIDRS.slice(0, 200), widened));
  assert.deepEqual([setsOf(host).length, elementsOf(host)], [1, CIDRS.slice(0, 200).sort()]);
  assert.deepEqual([host.status?.counters.applyFailures, host.fatal], [0, []]);
  await dataplane.stop();
});

test("repairs every shard after another process empties them, and after a restart with other members", async () => {
  const host = singlePodHost();
  const first = host.start();
  await host.send(first, ...initial(CIDRS));
  await host.editAndNotify((transaction) => {
    for (const { name } of setsOf(host)) transaction.flushSet(CALICO, name);
  });
  await host.advance(1000);
  assert.deepEqual(elementsOf(host), CIDRS.toSorted());
  await first.stop();

  const members = [...CIDRS.slice(50), "192.0.2.0/24"];
  const second = host.start();
  await host.send(second, ...initial(members));
  assert.deepEqual(elementsOf(host), members.toSorted());
  await second.stop();
});

test("charges a namespace for the rules that the shards of a set add", async () => {
  const host = singlePodHost();
  const dataplane = host.start({ MaxRulesetCost: "5000" });
  const update = (message: ToDataplane): Promise<void> => host.send(dataplane, message).then(() => host.advance(100));
  const rejected = () => host.status?.rejectedPolicies?.length;
  const rules = Array.from({ length: 100 }, () => rule("allow", { src_ip_set_ids: ["s:web"] }));
  await host.send(dataplane, ...initial(CIDRS.slice(0, 100)));
  await update(policy(policyId("np/default/p"), rules));
  assert.equal(rejected(), 0);
  await update(ipSetDelta("s:web", CIDRS.slice(100)));
  assert.equal(rejected(), 1);
  await update(ipSetDelta("s:web", [], CIDRS.slice(100)));
  assert.equal(rejected(), 0);
  await dataplane.stop();
});
