import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { hasErrno } from "../errors.ts";
import { errorFromAck } from "../message/kernel-ack.ts";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { addressText } from "../route/text-codec.ts";
import { CTA, decodeFlow } from "./flow-codec.ts";
import { createConntrack } from "./open-conntrack.ts";

/** ctnetlink message types (nfnetlink subsystem 1), and errno values from asm-generic/errno-base.h. */
const NEW = 0x100;
const DELETE = 0x102;
const ENOENT = 2;
const EBUSY = 16;

/** Fake conntrack socket with one flow per source address. Like kernels before 6.9, it has no filtered delete. */
class FakeConntrackSocket {
  readonly sources: Set<string>;
  readonly attempted: string[] = [];
  /** The errno with which deleting a flow fails, by source address. */
  readonly #errnos: ReadonlyMap<string, number>;

  constructor(sources: readonly string[], errnos: ReadonlyMap<string, number>) {
    this.sources = new Set(sources);
    this.#errnos = errnos;
  }

  dump<T>(
    _op: string,
    _type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
  ): T[] {
    const request = buildMessage(build);
    const isIPv6 = request.u8(0) === 10;
    const listed = [...this.sources].filter((source) => source.includes(":") === isIPv6);
    return listed.flatMap((source) => decode(buildMessage((writer) => writeFlow(writer, source))) ?? []);
  }

  request(op: string, type: number, _flags: number, build: (writer: MessageWriter) => void): void {
    assert.equal(type, DELETE);
    const message = buildMessage(build);
    const attributes = message.attributes(NFGEN_BYTES);
    while (attributes.next()) assert.notEqual(attributes.type, CTA.FILTER, "flows must be deleted individually");
    // A delete request identifies its flow by the original tuple only.
    const source = decodeFlow(buildMessage((writer) => writeFlow(writer, readSource(message))))?.original.source ?? "";
    this.attempted.push(source);
    const errno = this.#errnos.get(source) ?? 0;
    if (errno !== 0) throw errorFromAck(op, { seq: 1, errno });
    this.sources.delete(source);
  }

  close(): void {}
}

function buildMessage(build: (writer: MessageWriter) => void): MessageReader {
  const writer = new MessageWriter();
  writer.message(NEW, 0, 1);
  build(writer);
  writer.endMessage();
  const reader = new MessageReader(writer.bytes.slice());
  assert.ok(reader.next());
  return reader;
}

/** Encodes a UDP flow from `source`. The attribute numbers come from linux/netfilter/nfnetlink_conntrack.h. */
function writeFlow(writer: MessageWriter, source: string): void {
  const isIPv6 = source.includes(":");
  const peer = isIPv6 ? "fd00::99" : "10.0.0.99";
  writeNfgen(writer, isIPv6 ? 10 : 2);
  for (const [type, from, to] of [
    [CTA.TUPLE_ORIG, source, peer],
    [CTA.TUPLE_REPLY, peer, source],
  ] as const) {
    const tuple = writer.nest(type);
    const ip = writer.nest(1);
    for (const [i, text] of [from, to].entries()) {
      const address = parseAddress(text);
      assert.ok(address !== undefined);
      writer.attrBytes(i + (isIPv6 ? 3 : 1), addressBytes(address));
    }
    writer.endNest(ip);
    const protocol = writer.nest(2);
    writer.attrU8(1, 17);
    writer.endNest(protocol);
    writer.endNest(tuple);
  }
}

function readSource(message: MessageReader): string {
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    if (attributes.type !== CTA.TUPLE_ORIG) continue;
    const ip = attributes.nested();
    assert.ok(ip.next() && ip.type === 1);
    const source = ip.nested();
    assert.ok(source.next() && (source.type === 1 || source.type === 3));
    return addressText(source.bytes()) ?? assert.fail("The tuple has no source address");
  }
  return assert.fail("The request has no original tuple");
}

describe("createConntrack() when some deletions fail", () => {
  const SOURCES = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"];

  for (const [method, run] of [
    ["deleteFlowsOf()", (flows: FakeConntrackSocket) => createConntrack(flows, "listed").deleteFlowsOf(SOURCES)],
    [
      "deleteFlowsWhere()",
      (flows: FakeConntrackSocket) => createConntrack(flows, "listed").deleteFlowsWhere(() => true),
    ],
  ] as const) {
    it(`${method} deletes the other flows, then throws EBUSY for an offloaded flow`, () => {
      const flows = new FakeConntrackSocket(
        SOURCES,
        new Map([
          ["10.0.0.2", EBUSY],
          ["10.0.0.3", EBUSY],
        ]),
      );
      assert.throws(
        () => void run(flows),
        (error) => hasErrno(error, "EBUSY"),
      );
      assert.deepEqual([...flows.sources], ["10.0.0.2", "10.0.0.3"]);
      assert.deepEqual(flows.attempted, SOURCES, "each deletion is attempted once");
    });

    it(`${method} ignores a flow that has already expired (ENOENT)`, () => {
      const flows = new FakeConntrackSocket(SOURCES, new Map([["10.0.0.2", ENOENT]]));
      run(flows);
      assert.deepEqual(flows.attempted, SOURCES);
    });
  }

  for (const [method, run] of [
    [
      "deleteFlowsOf()",
      (flows: FakeConntrackSocket) => createConntrack(flows, "listed").deleteFlowsOf(["10.0.0.2", "fd00::2"]),
    ],
    [
      "deleteFlowsWhere()",
      (flows: FakeConntrackSocket) => createConntrack(flows, "listed").deleteFlowsWhere(() => true),
    ],
  ] as const)
    it(`${method} deletes IPv6 flows even if an IPv4 deletion fails`, () => {
      const flows = new FakeConntrackSocket(["10.0.0.2", "fd00::2"], new Map([["10.0.0.2", EBUSY]]));
      assert.throws(
        () => void run(flows),
        (error) => hasErrno(error, "EBUSY"),
      );
      assert.deepEqual([...flows.sources], ["10.0.0.2"]);
    });

  it("deleteFlowsOf() leaves the flows of other addresses", () => {
    const flows = new FakeConntrackSocket(SOURCES, new Map());
    createConntrack(flows, "listed").deleteFlowsOf(["10.0.0.2"]);
    assert.deepEqual([...flows.sources], ["10.0.0.1", "10.0.0.3", "10.0.0.4"]);
  });
});
