import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { SEED } from "@bulrush/testkit";
import { type Answer, encode } from "dns-packet";
import { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { dropAs, dropChain } from "../policy/render/named-drop.ts";
import { DOMAIN_SET } from "../policy/render/rule/domain-match.ts";
import { equals, meta } from "../policy/render/statements.ts";
import { cnameTargets, parseAnswer, parseQuestion } from "./dns-message.ts";
import { StartTimeFairQueue } from "./fair-queue.ts";
import { Lookups } from "./lookups.ts";
import { MessageStream } from "./message-stream.ts";
import { QueueTable } from "./queue-table.ts";
import { parseSegment, type Segment } from "./segment.ts";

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
  assert.deepEqual(parseAnswer(reply, QUESTION)?.addresses, [
    { address: "192.0.2.1", ttlSeconds: 20 },
    { address: "192.0.2.2", ttlSeconds: 0 },
  ]);
});

test("a truncated reply yields its complete records, wherever it is cut", () => {
  const records = [1, 2, 3].map((n): Answer => ({ type: "A", name: QUESTION.name, data: `192.0.2.${n}`, ttl: 60 }));
  const whole = replyWith(...records);
  const recordBytes = (whole.length - QUERY.length) / records.length;
  for (let length = QUERY.length; length <= whole.length; length++) {
    const cut = Buffer.from(whole.subarray(0, length));
    assert.equal(parseAnswer(cut, QUESTION) === undefined, length < whole.length, "it is malformed without the flag");
    cut.writeUInt16BE(0x8200, 2);
    assert.equal(parseAnswer(cut, QUESTION)?.addresses.length, Math.floor((length - QUERY.length) / recordBytes));
  }
});

test("the hints of an HTTPS record are addresses of the service's name", () => {
  const question = { name: "_8443._https.api.example.com", type: "UNKNOWN_65" };
  // Priority 1, the root as target, alpn=h2, ipv4hint and ipv6hint (RFC 9460, section 2.2).
  const data = `000100 00010003026832 00040008c0000201c0000202 0006001020010db8${"0".repeat(23)}1`;
  const answers = [{ ...question, ttl: 60, data: Buffer.from(data.replaceAll(" ", ""), "hex") }];
  const reply = encode({ type: "response", questions: [question], answers } as never);
  assert.deepEqual(parseQuestion(reply, "reply"), question);
  assert.deepEqual(parseAnswer(reply, question), {
    names: ["api.example.com"],
    addresses: ["192.0.2.1", "192.0.2.2", "2001:db8::1"].map((address) => ({ address, ttlSeconds: 60 })),
  });
});

test("a label that contains a dot does not pass for two labels", () => {
  assert.deepEqual(parseQuestion(QUERY, "query"), QUESTION);
  const oneLabel = Buffer.from(QUERY.toString("latin1").replace("\x03api\x07example", "\x0bapi.example"), "latin1");
  assert.equal(parseQuestion(oneLabel, "query"), undefined);
});

test("a CNAME target is read through compression pointers, but not through a loop or beyond the message", () => {
  const withTarget = (data: string): Buffer => {
    const record = Buffer.from(`c00c000500010000003c0006${data}`, "hex");
    return Buffer.concat([replyWith(), record]).fill(1, 7, 8);
  };
  // The label `CDN`, and a pointer to the question's second label, to `CDN` again, or to nothing.
  const valid = withTarget("0343444ec010");
  assert.deepEqual(cnameTargets(valid, 1), ["cdn.example.com"]);
  assert.equal(cnameTargets(valid, 0), undefined);
  for (const data of ["0343444ec02d", "c02d", "0343444effff", "0343444ec0", "0343"])
    assert.equal(cnameTargets(withTarget(data), 1), undefined);
});

test("the authority and additional sections are not decoded", () => {
  const withGarbage = (message: Buffer): Buffer => Buffer.concat([message, Buffer.alloc(20, 0xff)]).fill(1, 8, 12);
  assert.deepEqual(parseQuestion(withGarbage(QUERY), "query"), QUESTION);
  assert.deepEqual(parseAnswer(withGarbage(REPLY), QUESTION)?.addresses, [{ address: "192.0.2.1", ttlSeconds: 60 }]);
});

test("a query is answered once, on its own port, and not after 30 s", () => {
  const lookups = new Lookups();
  lookups.onQuery(outbound(QUERY), 0);
  assert.deepEqual(lookups.onReply({ ...inbound(REPLY), destinationPort: 998 }, 0), ["unsolicited"]);
  assert.deepEqual(lookups.onReply(inbound(REPLY), 30_001), ["unsolicited"]);
  assert.deepEqual(lookups.onReply(inbound(REPLY), 1), [parseAnswer(REPLY, QUESTION)]);
  assert.deepEqual(lookups.onReply(inbound(REPLY), 1), ["unsolicited"]);
});

test("a TCP reply counts only if the stream was seen from its SYN", () => {
  for (const sawSyn of [true, false]) {
    const lookups = new Lookups();
    const tcp = (isSyn: boolean): Pick<Segment, "tcp"> => ({ tcp: { sequence: 5, isSyn, isReset: false } });
    lookups.onQuery({ ...outbound(Buffer.of()), ...tcp(true) }, 0);
    if (sawSyn) lookups.onReply({ ...inbound(Buffer.of()), ...tcp(true) }, 0);
    lookups.onQuery({ ...outbound(framed(QUERY)), ...tcp(false) }, 0);
    assert.equal(lookups.onReply({ ...inbound(framed(REPLY)), ...tcp(false) }, 0).length, sawSyn ? 1 : 0);
  }
});

test("a new TCP connection does not continue the reply stream of an earlier one on the same port", () => {
  const lookups = new Lookups();
  const tcp = (sequence: number, isSyn = false): Pick<Segment, "tcp"> => ({ tcp: { sequence, isSyn, isReset: false } });
  lookups.onQuery({ ...outbound(Buffer.of()), ...tcp(5, true) }, 0);
  lookups.onReply({ ...inbound(Buffer.of()), ...tcp(1000, true) }, 0);
  lookups.onQuery({ ...outbound(framed(QUERY)), ...tcp(5) }, 0);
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
  const drop = dropChain("dns-overload");
  table.registerChain(drop.name, () => drop);
  const resolvers = { addresses: ["10.96.0.10"], endpoints: [] };
  new QueueTable(table, 1).update({ kind: "queue", queue: 1, bypass: true, xt: false }, ["10.0.0.1"], [], resolvers);
  table.renderPending();
  const overLimit = (chain: string): unknown =>
    table
      .state()
      .chains.get(chain)
      ?.rules.slice(4)
      .map(({ statements }) => statements);
  assert.deepEqual(overLimit("queries-10.0.0.1"), []);
  assert.deepEqual(overLimit("replies-10.0.0.1"), [[equals(meta("l4proto"), "tcp"), ...dropAs("dns-overload")]]);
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
    const message = Buffer.from(run % 2 === 0 ? QUERY : REPLY);
    if (run % 4 === 1) message.writeUInt16BE(0x8200, 2);
    const packet = Buffer.concat([
      Buffer.from("4500000000000000401100000a0000010a0000010035003500000000", "hex"),
      message,
    ]);
    packet.writeUInt16BE(packet.length, 2);
    packet.writeUInt16BE(packet.length - 20, 24);
    for (let i = pick(4); i > 0; i--) packet[pick(packet.length)] = [0, 6, 0x60, 0xc0, pick(256)][pick(5)] ?? 0;
    const segment = parseSegment(random() < 0.1 ? packet.subarray(0, pick(packet.length)) : packet);
    if (segment === undefined) continue;
    if (parseQuestion(segment.payload, "reply")) cnameTargets(segment.payload, 4);
    lookups.onQuery(segment, 0);
    parsed += lookups.onReply(segment, 0).filter((result) => typeof result === "object").length;
  }
  assert.ok(parsed > 100, `only ${parsed} lookups completed`);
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
  assert.partialDeepStrictEqual(host.table()?.sets.get(DOMAIN_SET), { timeout: true, elements: new Set() });
  await host.send(dataplane, workload("a", { ipv4_nets: ["10.65.0.7/32"] }));
  await host.advance(1000);
  assert.deepEqual(problems(), []);
});

test("the fair queue shares time and not turns, and a new owner goes first", () => {
  const queue = new StartTimeFairQueue<string>(Infinity);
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
  const queue = new StartTimeFairQueue<string>(30);
  for (const item of ["a1", "a2", "a3"]) assert.deepEqual(queue.push("a", item, 10), []);
  assert.deepEqual(queue.push("b", "b1", 5), ["a3"]);
  assert.deepEqual(queue.push("a", "a4", 10), ["a4"]);
  const served: string[] = [];
  while (!queue.isEmpty) queue.serve((item) => (served.push(item), 1));
  assert.deepEqual(served, ["a1", "b1", "a2"]);
});

test("owners that queue one item at a time do not starve an owner with two", () => {
  const queue = new StartTimeFairQueue<string>(Infinity);
  for (const owner of ["victim", "victim", "a", "b"]) queue.push(owner, owner, 1);
  const served: string[] = [];
  for (let i = 0; i < 6; i++) {
    queue.serve((owner) => (served.push(owner), 1));
    const owner = served.at(-1) ?? "";
    if (owner !== "victim") queue.push(owner, owner, 1);
  }
  assert.deepEqual(served.toSorted(), ["a", "a", "b", "b", "victim", "victim"]);
});
