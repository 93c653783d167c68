import assert from "node:assert/strict";
import { it } from "node:test";
import type { ConntrackFlow, FlowEntry } from "@bulrush/netlink";
import { Transaction } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { FlowBlocklist, type ClockReading } from "./flow-blocklist.ts";

const MINUTE_MS = 60_000;
/** Returns wall-clock and monotonic readings with different origins. */
const clocksAt = (unixMs: number, bootMs = 0): ClockReading => ({
  unixMs: 1_700_000_000_000 + unixMs,
  monotonicMs: unixMs - bootMs,
});
const UDP: ConntrackFlow = {
  family: 4,
  protocol: 17,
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
  "udp . 10.65.0.2 . 8443 . 192.168.7.2 . 40000",
  "udp . 192.168.7.2 . 40000 . 10.65.0.2 . 8443",
];
const entryOf = (flow: ConntrackFlow, onDelete = () => {}): FlowEntry => ({ flow, delete: () => (onDelete(), true) });
const expireAndWrite = (blocklist: FlowBlocklist, nft: FakeNft, now: ClockReading): void => {
  blocklist.expire(now.monotonicMs);
  blocklist.write(nft, now);
};

it("FlowBlocklist also blocks an IPVS flow by its Service address", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  blocklist.add(entryOf({ ...UDP, status: 0x10 }), 0);
  blocklist.write(nft, clocksAt(0));
  assert.deepEqual(elements(nft), [...BOTH_DIRECTIONS, "udp . 192.168.7.2 . 40000 . 10.96.0.1 . 443"]);
});

it("FlowBlocklist frees the Service address of an IPVS connection that has become idle", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  const entry = entryOf({ ...UDP, protocol: 6, status: 0x10 });
  blocklist.add(entry, 0);
  for (const ms of [MINUTE_MS, 2 * MINUTE_MS]) blocklist.expire(ms);
  blocklist.add(entry, 2 * MINUTE_MS);
  blocklist.write(nft, clocksAt(2 * MINUTE_MS));
  // A restart must not bring it back.
  const next = new FlowBlocklist();
  next.adopt(nft, clocksAt(2 * MINUTE_MS));
  next.write(nft, clocksAt(2 * MINUTE_MS));
  assert.deepEqual(
    elements(nft),
    BOTH_DIRECTIONS.map((element) => element.replace("udp", "tcp")),
  );
});

it("FlowBlocklist blocks both directions of a UDP flow, by post-DNAT address, for one minute", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  blocklist.write(nft, clocksAt(0));
  assert.equal(elements(nft), undefined);
  blocklist.add(entryOf(UDP), 0);
  blocklist.write(nft, clocksAt(0));
  assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
  assert.deepEqual([...(nft.readTable("ip", "calico-blocklist")?.chains.keys() ?? [])].sort(), [
    "blocked",
    "cali-drop-revoked-connection",
    "cali-reject-revoked-connection",
    "forward",
    "input",
    "output",
    "prerouting",
  ]);
  expireAndWrite(blocklist, nft, clocksAt(MINUTE_MS - 1));
  assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
  assert.equal(blocklist.nextExpiryMs, MINUTE_MS);
  expireAndWrite(blocklist, nft, clocksAt(MINUTE_MS));
  assert.deepEqual(elements(nft), []);
  assert.equal(blocklist.nextExpiryMs, undefined);
});

it("FlowBlocklist keeps its base chains without rules once it is empty, and the next run writes nothing", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  blocklist.add(entryOf(UDP), 0);
  for (const ms of [0, MINUTE_MS]) expireAndWrite(blocklist, nft, clocksAt(ms));
  assert.deepEqual(nft.readTable("ip", "calico-blocklist")?.chains.get("forward")?.rules, []);
  const next = new FlowBlocklist();
  next.adopt(nft, clocksAt(MINUTE_MS));
  expireAndWrite(next, nft, clocksAt(MINUTE_MS));
  assert.equal(nft.transactions.length, 2);
});

it("FlowBlocklist keeps its entries and their expiry time across several restarts", () => {
  const nft = new FakeNft();
  const first = new FlowBlocklist();
  first.add(entryOf(UDP), 0);
  first.write(nft, clocksAt(0));
  for (const startMs of [20_000, 40_000]) {
    const next = new FlowBlocklist();
    next.adopt(nft, clocksAt(startMs, startMs));
    expireAndWrite(next, nft, clocksAt(startMs, startMs));
    assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
    assert.equal(next.nextExpiryMs, MINUTE_MS - startMs);
  }
  const last = new FlowBlocklist();
  last.adopt(nft, clocksAt(MINUTE_MS, MINUTE_MS));
  expireAndWrite(last, nft, clocksAt(MINUTE_MS, MINUTE_MS));
  assert.deepEqual(elements(nft), []);
});

it("FlowBlocklist restores what policy needs of a flow after a restart, and rewrites no element", () => {
  const [client, server, service] = ["1", "2", "3"].map((last) => `fd00:1111:2222:3333:4444:5555:6666:777${last}`);
  const flow = {
    family: 6,
    protocol: 6,
    original: { source: client, destination: service, sourcePort: 40000, destinationPort: 65535 },
    reply: { source: server, destination: client, sourcePort: 8443, destinationPort: 40000 },
    status: 0xffff_bfff,
    mark: 0,
    zone: 0,
    tcp: { sawHandshake: true, isClosed: false },
  } as ConntrackFlow;
  const nft = new FakeNft();
  const first = new FlowBlocklist();
  first.add(entryOf(flow), 0);
  first.write(nft, clocksAt(0));
  const blocked = () => nft.readTable("ip6", "calico-blocklist")?.sets.get("blocked-flows");
  const [comment = "", ...others] = blocked()?.comments?.values() ?? [];
  assert.deepEqual(others, [], "only the client's element has a comment");
  assert.ok(comment.length < 128, "nft can load the comment");

  const next = new FlowBlocklist();
  next.adopt(nft, clocksAt(0));
  next.write(nft, clocksAt(0));
  assert.ok(nft.transactions.at(-1)?.operations.every(({ kind }) => kind !== "delete-elements"));
  assert.deepEqual(
    next.flowsWhere(() => true),
    [flow],
  );
  next.release(flow);
  next.write(nft, clocksAt(0));
  assert.equal(blocked()?.elements.size, 0);
});

it("FlowBlocklist keeps elements without a comment, and describes them once their entry is found", () => {
  const nft = new FakeNft();
  const first = new FlowBlocklist();
  first.add(entryOf(UDP), 0);
  const withoutComments = ({ operations }: Transaction) =>
    nft.run(new Transaction().push(...operations.map((operation) => ({ ...operation, comments: new Map() }))));
  first.write({ run: withoutComments }, clocksAt(0));
  const restart = (): [FlowBlocklist, number] => {
    const next = new FlowBlocklist();
    next.adopt(nft, clocksAt(0));
    next.write(nft, clocksAt(0));
    assert.deepEqual(elements(nft), BOTH_DIRECTIONS);
    return [next, next.flowsWhere(() => true).length];
  };
  const [second, flows] = restart();
  assert.equal(flows, 0);
  second.add(entryOf(UDP), 0);
  second.write(nft, clocksAt(0));
  assert.equal(restart()[1], 1);
});

it("FlowBlocklist blocks for at most one minute when the clock is set back", () => {
  const nft = new FakeNft();
  const first = new FlowBlocklist();
  first.add(entryOf(UDP), 0);
  first.write(nft, clocksAt(0));
  const next = new FlowBlocklist();
  next.adopt(nft, clocksAt(-100 * MINUTE_MS, -100 * MINUTE_MS));
  assert.equal(next.nextExpiryMs, MINUTE_MS);
});

it("FlowBlocklist reports flows over its size limit and ignores flows without ports", () => {
  const blocklist = new FlowBlocklist();
  const ping: ConntrackFlow = {
    ...UDP,
    protocol: 1,
    original: { source: "a", destination: "b" },
    reply: { source: "b", destination: "a" },
  };
  assert.equal(blocklist.add(entryOf(ping), 0), "unneeded");
  const outcomes = Array.from({ length: 100_005 }, (_, i) => {
    const original = { ...UDP.original, source: `192.168.7.${i % 10}`, sourcePort: 1000 + Math.floor(i / 10) };
    return blocklist.add(entryOf({ ...UDP, original }), 0);
  });
  assert.equal(outcomes.filter((outcome) => outcome === "full").length, 5);
});

it("FlowBlocklist never unblocks a flow while it writes others", () => {
  const nft = new FakeNft();
  const blocklist = new FlowBlocklist();
  const add = (sourcePort: number) => blocklist.add(entryOf({ ...UDP, original: { ...UDP.original, sourcePort } }), 0);
  for (let port = 1; port <= 1500; port++) add(port);
  blocklist.write(nft, clocksAt(0));
  const run = nft.run.bind(nft);
  const sizes: unknown[] = [];
  nft.run = (transaction) => {
    run(transaction);
    sizes.push(elements(nft)?.length);
  };
  add(2000);
  blocklist.write(nft, clocksAt(0));
  assert.deepEqual(sizes, [3002]);
});

it("FlowBlocklist deletes the entries of both Services through which a client reached one server port", () => {
  const blocklist = new FlowBlocklist();
  const deleted: string[] = [];
  for (const destination of ["10.96.0.1", "10.96.0.2", "10.96.0.1"]) {
    const flow = { ...UDP, protocol: 6, original: { ...UDP.original, destination } };
    blocklist.add(
      entryOf(flow, () => deleted.push(destination)),
      0,
    );
  }
  while (blocklist.nextExpiryMs !== undefined) blocklist.expire(blocklist.nextExpiryMs);
  assert.deepEqual(deleted.sort(), ["10.96.0.1", "10.96.0.2"]);
});

it("FlowBlocklist persists a pending recheck across a restart without losing existing entries", () => {
  const nft = new FakeNft();
  const hasMarker = (): boolean => nft.readTable("ip", "calico-blocklist")?.chains.has("recheck-pending") === true;
  const first = new FlowBlocklist();
  first.add(entryOf(UDP), 0);
  first.write(nft, clocksAt(0));
  const second = new FlowBlocklist();
  // At startup, the dataplane writes the `recheck-pending` marker chain with the ruleset, before it reads the existing
  // blocklist from the kernel.
  nft.run(new Transaction().push(...second.markRecheckDue()));
  assert.deepEqual([elements(nft), hasMarker()], [BOTH_DIRECTIONS, true]);
  const third = new FlowBlocklist();
  third.adopt(nft, clocksAt(1000));
  assert.equal(third.isRecheckDue, true);
  expireAndWrite(third, nft, clocksAt(1000));
  assert.deepEqual([elements(nft), hasMarker()], [BOTH_DIRECTIONS, true], "the marker stays until the recheck is done");
  third.clearRecheckDue();
  expireAndWrite(third, nft, clocksAt(2000));
  assert.deepEqual([elements(nft), hasMarker()], [BOTH_DIRECTIONS, false]);
  expireAndWrite(third, nft, clocksAt(MINUTE_MS));
  assert.deepEqual(elements(nft), []);
});
