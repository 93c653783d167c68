import assert from "node:assert/strict";
import { it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import { Transaction } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { FlowBlocklist, type ClockReading } from "./flow-blocklist.ts";

const MINUTE_MS = 60_000;
/** Returns wall-clock and monotonic readings with different origins. */
const clocksAt = (unixMs: number, bootMs = 0): ClockReading => ({
  unixMs: 1_700_000_000_000 + unixMs,
  monotonicMs: unixMs - bootMs,
});
const TCP: ConntrackFlow = {
  family: 4,
  protocol: 6,
  original: { source: "192.168.7.2", destination: "10.96.0.1", sourcePort: 40000, destinationPort: 443 },
  reply: { source: "10.65.0.2", destination: "192.168.7.1", sourcePort: 8443, destinationPort: 50000 },
  status: 0x30,
  mark: 0,
  zone: 0,
};
const elements = (nft: FakeNft): string[] | undefined => {
  const table = nft.readTable("ip", "calico-blocklist");
  return table === undefined ? undefined : [...(table.sets.get("blocked-flows")?.elements ?? [])].sort();
};
const BOTH_DIRECTIONS = [
  "tcp . 10.65.0.2 . 8443 . 192.168.7.2 . 40000",
  "tcp . 192.168.7.2 . 40000 . 10.65.0.2 . 8443",
];

it("FlowBlocklist also blocks an IPVS flow by its Service address", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  blocklist.add([{ ...TCP, status: 0x10 }], 0);
  blocklist.write(nft, clocksAt(0));
  assert.deepEqual(elements(nft), [...BOTH_DIRECTIONS, "tcp . 192.168.7.2 . 40000 . 10.96.0.1 . 443"]);
});

it("FlowBlocklist blocks both directions of a flow, by post-DNAT address, for one minute", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  blocklist.write(nft, clocksAt(0));
  assert.equal(elements(nft), undefined);
  blocklist.add([TCP], 0);
  blocklist.write(nft, clocksAt(0));
  assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
  assert.deepEqual([...(nft.readTable("ip", "calico-blocklist")?.chains.keys() ?? [])].sort(), [
    "cali-drop-revoked-connection",
    "cali-reject-revoked-connection",
    "forward",
    "input",
    "output",
  ]);
  blocklist.write(nft, clocksAt(MINUTE_MS - 1));
  assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
  assert.equal(blocklist.nextExpiryMs, MINUTE_MS);
  blocklist.write(nft, clocksAt(MINUTE_MS));
  assert.deepEqual(elements(nft), []);
  assert.equal(blocklist.nextExpiryMs, undefined);
});

it("FlowBlocklist keeps its base chains without rules once it is empty, and the next run writes nothing", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  blocklist.add([TCP], 0);
  for (const ms of [0, MINUTE_MS]) blocklist.write(nft, clocksAt(ms));
  assert.deepEqual(nft.readTable("ip", "calico-blocklist")?.chains.get("forward")?.rules, []);
  const next = new FlowBlocklist();
  next.adopt(nft, clocksAt(MINUTE_MS));
  next.write(nft, clocksAt(MINUTE_MS));
  assert.equal(nft.transactions.length, 2);
});

it("FlowBlocklist keeps its entries and their expiry time across several restarts", () => {
  const nft = new FakeNft();
  const first = new FlowBlocklist();
  first.add([TCP], 0);
  first.write(nft, clocksAt(0));
  for (const startMs of [20_000, 40_000]) {
    const next = new FlowBlocklist();
    next.adopt(nft, clocksAt(startMs, startMs));
    next.write(nft, clocksAt(startMs, startMs));
    assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
    assert.equal(next.nextExpiryMs, MINUTE_MS - startMs);
  }
  const last = new FlowBlocklist();
  last.adopt(nft, clocksAt(MINUTE_MS, MINUTE_MS));
  last.write(nft, clocksAt(MINUTE_MS, MINUTE_MS));
  assert.deepEqual(elements(nft), []);
});

it("FlowBlocklist blocks for at most one minute when the clock is set back", () => {
  const nft = new FakeNft();
  const first = new FlowBlocklist();
  first.add([TCP], 0);
  first.write(nft, clocksAt(0));
  const next = new FlowBlocklist();
  next.adopt(nft, clocksAt(-100 * MINUTE_MS, -100 * MINUTE_MS));
  assert.equal(next.nextExpiryMs, MINUTE_MS);
});

it("FlowBlocklist reports flows over its size limit and ignores flows without ports", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  const ping: ConntrackFlow = {
    ...TCP,
    protocol: 1,
    original: { source: "a", destination: "b" },
    reply: { source: "b", destination: "a" },
  };
  assert.equal(blocklist.add([ping], 0), 0);
  const many = Array.from({ length: 10_005 }, (_, i) => ({
    ...TCP,
    original: { ...TCP.original, sourcePort: 1000 + i },
  }));
  assert.equal(blocklist.add(many, 0), 5);
  blocklist.write(nft, clocksAt(0));
  assert.equal(elements(nft)?.length, 20_000);
});

it("FlowBlocklist persists a pending recheck across a restart without losing existing entries", () => {
  const nft = new FakeNft();
  const hasMarker = (): boolean => nft.readTable("ip", "calico-blocklist")?.chains.has("recheck-pending") === true;
  const first = new FlowBlocklist();
  first.add([TCP], 0);
  first.write(nft, clocksAt(0));
  const second = new FlowBlocklist();
  // At startup, the dataplane writes the `recheck-pending` marker chain with the ruleset, before it reads the existing
  // blocklist from the kernel.
  nft.run(new Transaction().push(...second.markRecheckDue()));
  assert.deepEqual([elements(nft), hasMarker()], [BOTH_DIRECTIONS, true]);
  const third = new FlowBlocklist();
  third.adopt(nft, clocksAt(1000));
  assert.equal(third.isRecheckDue, true);
  third.write(nft, clocksAt(1000));
  assert.deepEqual([elements(nft), hasMarker()], [BOTH_DIRECTIONS, true], "the marker stays until the recheck is done");
  third.clearRecheckDue();
  third.write(nft, clocksAt(2000));
  assert.deepEqual([elements(nft), hasMarker()], [BOTH_DIRECTIONS, false]);
  third.write(nft, clocksAt(MINUTE_MS));
  assert.deepEqual(elements(nft), []);
});
