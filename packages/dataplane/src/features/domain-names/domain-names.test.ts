import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { type Answer, encode } from "dns-packet";
import { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { PacketEvaluator } from "../../testing/packet-evaluator.ts";
import { domainSet, matchDomainNames } from "../policy/render/rule/domain-match.ts";
import { ACCEPT, DROP, equals, meta, port, verdict } from "../policy/render/statements.ts";
import { parseQuery, parseReply } from "./dns-message.ts";
import { FairQueue } from "./fair-queue.ts";
import type { LearnedAddress } from "./learned-addresses.ts";
import { Lookups } from "./lookups.ts";
import { MessageStream } from "./message-stream.ts";
import { MAX_ADDRESSES, PodAddresses, type WriteAddresses } from "./pod-addresses.ts";
import { QueueTable } from "./queue-table.ts";
import { parseSegment, type Segment } from "./segment.ts";

const SEED = Number(process.env["BULRUSH_SEED"] ?? 1);
const QUESTION = { name: "api.example.com", type: "A" } as const;
const QUERY = encode({ type: "query", id: 1, questions: [QUESTION] });
const replyWith = (...answers: Answer[]): Buffer => encode({ type: "response", id: 1, questions: [QUESTION], answers });
const REPLY = replyWith({ type: "A", name: QUESTION.name, data: "192.0.2.1", ttl: 60 });
const framed = (message: Buffer): Buffer => Buffer.concat([Buffer.of(message.length >> 8, message.length), message]);
const outbound = (payload: Buffer): Segment => ({
  source: "10.0.0.1",
  sourcePort: 999,
  destination: "10.96.0.10",
  destinationPort: 53,
  payload,
});
const inbound = (payload: Buffer): Segment => ({
  source: "10.96.0.10",
  sourcePort: 53,
  destination: "10.0.0.1",
  destinationPort: 999,
  payload,
});

test("an address gets the lowest TTL of its CNAME chain, whatever the order and case of the records", () => {
  const reply = replyWith(
    { type: "A", name: "cdn.example.net", data: "192.0.2.1", ttl: 300 },
    { type: "A", name: "cdn.example.net", data: "192.0.2.2", ttl: 2 ** 31 },
    { type: "A", name: "other.example.net", data: "192.0.2.3", ttl: 300 },
    { type: "CNAME", name: "API.example.com", data: "CDN.example.net", ttl: 20 },
  );
  assert.deepEqual(parseReply(reply, QUESTION), [
    { address: "192.0.2.1", ttlSeconds: 20 },
    { address: "192.0.2.2", ttlSeconds: 0 },
  ]);
});

test("a label that contains a dot does not pass for two labels", () => {
  assert.deepEqual(parseQuery(QUERY), QUESTION);
  const oneLabel = Buffer.from(QUERY.toString("latin1").replace("\x03api\x07example", "\x0bapi.example"), "latin1");
  assert.equal(parseQuery(oneLabel), undefined);
});

test("the authority and additional sections are not decoded", () => {
  const withGarbage = (message: Buffer): Buffer => Buffer.concat([message, Buffer.alloc(20, 0xff)]).fill(1, 8, 12);
  assert.deepEqual(parseQuery(withGarbage(QUERY)), QUESTION);
  assert.deepEqual(parseReply(withGarbage(REPLY), QUESTION), [{ address: "192.0.2.1", ttlSeconds: 60 }]);
});

test("a query is answered once, on its own port, and not after 30 s", () => {
  const lookups = new Lookups();
  lookups.onQuery(outbound(QUERY), 0, () => true);
  assert.deepEqual(lookups.onReply({ ...inbound(REPLY), destinationPort: 998 }, 0), []);
  assert.deepEqual(lookups.onReply(inbound(REPLY), 30_001), []);
  assert.equal(lookups.onReply(inbound(REPLY), 1).length, 1);
  assert.deepEqual(lookups.onReply(inbound(REPLY), 1), []);
});

test("a TCP reply counts only if the stream was seen from its SYN", () => {
  for (const sawSyn of [true, false]) {
    const lookups = new Lookups();
    const tcp = (isSyn: boolean): Pick<Segment, "tcp"> => ({ tcp: { sequence: 5, isSyn, isReset: false } });
    lookups.onQuery({ ...outbound(Buffer.of()), ...tcp(true) }, 0, () => true);
    if (sawSyn) lookups.onReply({ ...inbound(Buffer.of()), ...tcp(true) }, 0);
    lookups.onQuery({ ...outbound(framed(QUERY)), ...tcp(false) }, 0, () => true);
    assert.equal(lookups.onReply({ ...inbound(framed(REPLY)), ...tcp(false) }, 0).length, sawSyn ? 1 : 0);
  }
});

test("a new TCP connection does not continue the reply stream of an earlier one on the same port", () => {
  const lookups = new Lookups();
  const tcp = (sequence: number, isSyn = false): Pick<Segment, "tcp"> => ({ tcp: { sequence, isSyn, isReset: false } });
  lookups.onQuery({ ...outbound(Buffer.of()), ...tcp(5, true) }, 0, () => true);
  lookups.onReply({ ...inbound(Buffer.of()), ...tcp(1000, true) }, 0);
  lookups.onQuery({ ...outbound(framed(QUERY)), ...tcp(5) }, 0, () => true);
  // The second SYN is not seen. The data of a record starts at the sequence number that the first stream expects.
  const carrier = framed(
    encode({ type: "response", answers: [{ type: "NULL", name: "evil.test", data: framed(REPLY) }] }),
  );
  const start = 1000 - carrier.indexOf(framed(REPLY));
  lookups.onReply({ ...inbound(Buffer.of()), ...tcp(start, true) }, 0);
  assert.deepEqual(lookups.onReply({ ...inbound(carrier), ...tcp(start) }, 0), []);
});

test("over a pod's packet limit, only the resolver's TCP segments are dropped", () => {
  const table = new DesiredTable("inet", "t");
  new QueueTable(table).update({ kind: "queue", queue: 1, bypass: true, xt: false }, ["10.0.0.1"], ["10.96.0.10"]);
  table.renderPending();
  const overLimit = (chain: string): unknown =>
    table
      .state()
      .chains.get(chain)
      ?.rules.slice(1)
      .map(({ statements }) => statements);
  assert.deepEqual(overLimit("queries-10.0.0.1"), []);
  assert.deepEqual(overLimit("replies-10.0.0.1"), [[equals(meta("l4proto"), "tcp"), verdict(DROP)]]);
});

test(`reassembles reordered, overlapping segments across a sequence wraparound (seed ${SEED})`, () => {
  const random = seededRandom(SEED);
  const messages = [QUERY, REPLY, QUERY];
  const bytes = Buffer.concat(messages.map(framed));
  const first = 2 ** 32 - 50;
  for (let run = 0; run < 200; run++) {
    const offsets = Array.from({ length: Math.ceil(bytes.length / 10) }, (_, i) => ({ at: i * 10, order: random() }));
    const stream = new MessageStream(first, 1024);
    const received = offsets
      .sort((a, b) => a.order - b.order)
      .flatMap(({ at }) => stream.push((first + at) >>> 0, bytes.subarray(at, at + 10 + Math.floor(random() * 20))));
    assert.deepEqual(received, messages);
  }
});

test("a segment yields at most 8 messages, and the stream continues after the skipped ones", () => {
  const stream = new MessageStream(0, 1024);
  assert.equal(stream.push(0, Buffer.alloc(60_000)).length, 8);
  assert.deepEqual(stream.push(60_000, framed(QUERY)), [QUERY]);
});

test("a stream that exceeds its limit yields nothing more", () => {
  const stream = new MessageStream(0, 10);
  const bytes = framed(REPLY);
  assert.deepEqual([...stream.push(0, bytes.subarray(0, 20)), ...stream.push(20, bytes.subarray(20))], []);
});

test(`corrupt and truncated packets never throw (seed ${SEED})`, () => {
  const random = seededRandom(SEED);
  const pick = (bound: number): number => Math.floor(random() * bound);
  const lookups = new Lookups();
  let parsed = 0;
  for (let run = 0; run < 20_000; run++) {
    const message = run % 2 === 0 ? QUERY : REPLY;
    const packet = Buffer.concat([
      Buffer.from("4500000000000000401100000a0000010a0000010035003500000000", "hex"),
      message,
    ]);
    packet.writeUInt16BE(packet.length, 2);
    packet.writeUInt16BE(packet.length - 20, 24);
    for (let i = pick(4); i > 0; i--) packet[pick(packet.length)] = [0, 6, 0x60, 0xc0, pick(256)][pick(5)] ?? 0;
    const segment = parseSegment(random() < 0.1 ? packet.subarray(0, pick(packet.length)) : packet);
    if (segment === undefined) continue;
    lookups.onQuery(segment, 0, () => true);
    parsed += lookups.onReply(segment, 0).length;
  }
  assert.ok(parsed > 100, `only ${parsed} lookups completed`);
});

function entry(n: number, expiresAtMs: number): LearnedAddress {
  return {
    set: "s",
    pod: "a/b",
    podAddress: "10.0.0.1",
    name: "n",
    address: `192.0.${n >> 8}.${n & 255}`,
    expiresAtMs,
  };
}

test("a full pod evicts expired addresses first, then the least recently resolved", () => {
  const pod = new PodAddresses();
  const removed: string[] = [];
  const write: WriteAddresses = (change) => void removed.push(...change.removed.map(({ address }) => address));
  for (let n = 0; n < MAX_ADDRESSES; n++) pod.learn([entry(n, n === 7 ? 1 : 60_000)], 0, write);
  for (const n of [0, 2000, 2001]) pod.learn([entry(n, 60_000)], 10_000, write);
  assert.deepEqual(removed, ["192.0.0.7", "192.0.0.1"]);
  assert.equal(pod.entries.length, MAX_ADDRESSES);
});

test("a withdrawn address keeps eight recent names that resolved to it, whether or not they extended its life", () => {
  for (const stepMs of [0, 10_000]) {
    const pod = new PodAddresses();
    for (const [i, name] of "abcdefghi".split("").entries())
      pod.learn([{ ...entry(1, i * stepMs), name }], 0, () => {});
    for (const learned of pod.entries) pod.withdraw(learned);
    const names = pod.withdrawnNames(entry(1, 0)) ?? [];
    assert.equal(names.length, 8);
    for (const name of "cdefghi") assert.ok(names.includes(name), name);
  }
});

test("an address is rewritten only to extend its life, and a failed write is not recorded", () => {
  const pod = new PodAddresses();
  const fail = (): never => assert.fail("written");
  assert.throws(() => pod.learn([entry(1, 60_000)], 0, fail));
  assert.deepEqual(pod.entries, []);
  pod.learn([entry(1, 60_000)], 0, () => {});
  pod.learn([entry(1, 30_000)], 0, fail);
  assert.throws(() => pod.learn([entry(1, 90_000)], 0, fail));
});

test("a domain name rule matches a tracked flow only if its address counts as resolved and the rest of the rule matches", () => {
  const match = matchDomainNames(["example.com"], 4);
  assert.ok(match.kind === "all");
  const set = { ...domainSet("example.com", 4), elements: new Set<string>() };
  const rules = [
    { statements: [...match.statements, equals(port("dst"), 443), verdict(ACCEPT)] },
    { statements: [verdict(DROP)] },
  ];
  const chains = new Map([["c", { name: "c", rules }]]);
  const evaluator = new PacketEvaluator({
    family: "ip",
    name: "t",
    chains,
    sets: new Map([[set.name, set]]),
    maps: new Map(),
  });
  const flow = {
    family: 4,
    inInterface: "a",
    outInterface: "b",
    source: "10.0.0.1",
    destination: "192.0.2.1",
    protocol: 6,
    sourcePort: 9,
    status: 0,
  } as const;
  assert.equal(evaluator.evaluate({ ...flow, destinationPort: 443 }, [["c"]]), "accept");
  assert.equal(evaluator.evaluate({ ...flow, destinationPort: 80 }, [["c"]]), "drop");
  assert.equal(evaluator.evaluate({ ...flow, destinationPort: 443, isResolved: () => false }, [["c"]]), "drop");
});

test("a kernel that cannot queue is reported while a rule selects a pod, and the rule keeps its empty set", async () => {
  const host = new FakeHost({ missingStatements: new Set(["queue"]) });
  const id = policyId("gnp/names");
  const problems = (): unknown => host.status?.protection.problems.map(({ kind }) => kind);
  host.routes.setLink(5, "calia");
  const dataplane = host.start();
  await host.send(
    dataplane,
    policy(id, [], [rule("allow", { dst_domains: ["example.com"] })]),
    workload("a", { ipv4_nets: ["10.65.0.7/32"], tiers: [tier("default", [], [id])] }),
    IN_SYNC,
  );
  assert.deepEqual(problems(), ["DomainNamesUnavailable"]);
  assert.equal(host.nft.readTable("inet", "calico-dns"), undefined);
  assert.equal(host.nft.timeoutSets("ip", "calico").length, 1);
  await host.send(dataplane, workload("a", { ipv4_nets: ["10.65.0.7/32"] }));
  await host.advance(1000);
  assert.deepEqual(problems(), []);
});

test("the fair queue shares time and not turns, and a new owner goes first", () => {
  const queue = new FairQueue<string>(Infinity);
  for (let i = 0; i < 100; i++) for (const owner of ["slow", "fast"]) queue.push(owner, owner, 1);
  const served: string[] = [];
  const serve = (): void => queue.serve((owner) => (served.push(owner), owner === "slow" ? 10 : 1));
  for (let i = 0; i < 50; i++) serve();
  assert.equal(served.filter((owner) => owner === "slow").length, 5);
  queue.push("new", "new", 1);
  serve();
  assert.equal(served.at(-1), "new");
});

test("a full fair queue evicts the newest items of the largest backlog, and keeps each owner's order", () => {
  const queue = new FairQueue<string>(30);
  for (const item of ["a1", "a2", "a3"]) assert.deepEqual(queue.push("a", item, 10), []);
  assert.deepEqual(queue.push("b", "b1", 5), ["a3"]);
  assert.deepEqual(queue.push("a", "a4", 10), ["a4"]);
  const served: string[] = [];
  while (!queue.isEmpty) queue.serve((item) => (served.push(item), 1));
  assert.deepEqual(served, ["a1", "b1", "a2"]);
});

test("owners that queue one item at a time do not starve an owner with two", () => {
  const queue = new FairQueue<string>(Infinity);
  for (const owner of ["victim", "victim", "a", "b"]) queue.push(owner, owner, 1);
  const served: string[] = [];
  for (let i = 0; i < 6; i++) {
    queue.serve((owner) => (served.push(owner), 1));
    const owner = served.at(-1) ?? "";
    if (owner !== "victim") queue.push(owner, owner, 1);
  }
  assert.deepEqual(served.toSorted(), ["a", "a", "b", "b", "victim", "victim"]);
});
