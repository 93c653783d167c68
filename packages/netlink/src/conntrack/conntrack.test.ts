import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { hasErrno } from "../errors.ts";
import { errorFromAck } from "../message/kernel-ack.ts";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { addressText } from "../route/text-codec.ts";
import { CTA } from "./flow-codec.ts";
import { createConntrack } from "./open-conntrack.ts";

/** ctnetlink message types (nfnetlink subsystem 1), and errno values from asm-generic/errno-base.h. */
const NEW = 0x100;
const DELETE = 0x102;
const ENOENT = 2;
const EPERM = 1;
const EBUSY = 16;

/**
 * Fake conntrack socket of a kernel before 6.4, with one flow per source address. Its filter inverts the comparison of
 * IPv6 addresses, and it refuses to delete an offloaded flow (EBUSY) unless the flow has expired.
 */
class FakeConntrackSocket {
  readonly sources: Set<string>;
  /** The errno with which deleting a flow fails, by source address. */
  readonly #errnos: Map<string, number>;

  constructor(sources: readonly string[], errnos: Readonly<Record<string, number>> = {}) {
    this.sources = new Set(sources);
    this.#errnos = new Map(Object.entries(errnos));
  }

  dump<T>(
    _op: string,
    _type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
  ): T[] {
    const request = buildMessage(build);
    const isIPv6 = request.u8(0) === 10;
    const wanted = readSource(request);
    const isFiltered = hasAttribute(request, CTA.FILTER);
    return [...this.sources]
      .filter((source) => request.u8(0) === 0 || source.includes(":") === isIPv6)
      .filter((source) => !isFiltered || (source === wanted) !== isIPv6)
      .flatMap((source) => decode(buildMessage((writer) => writeFlow(writer, source))) ?? []);
  }

  *dumpInParts<T>(...request: Parameters<typeof this.dump<T>>): Generator<T[]> {
    yield this.dump(...request);
  }

  request(op: string, type: number, _flags: number, build: (writer: MessageWriter) => void): void {
    const message = buildMessage(build);
    const source = readSource(message) ?? assert.fail("The request has no original tuple");
    if (type === NEW && hasAttribute(message, CTA.TIMEOUT)) return void this.#errnos.set(source, ENOENT);
    assert.equal(type, DELETE);
    const errno = this.#errnos.get(source) ?? 0;
    if (errno === 0 || errno === ENOENT) this.sources.delete(source);
    if (errno !== 0) throw errorFromAck(op, { seq: 1, errno });
  }

  close(): void {}
}

function hasAttribute(message: MessageReader, type: number): boolean {
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) if (attributes.type === type) return true;
  return false;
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

function readSource(message: MessageReader): string | undefined {
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    if (attributes.type !== CTA.TUPLE_ORIG) continue;
    const ip = attributes.nested();
    assert.ok(ip.next() && ip.type === 1);
    const source = ip.nested();
    assert.ok(source.next() && (source.type === 1 || source.type === 3));
    return addressText(source.bytes()) ?? assert.fail("The tuple has no source address");
  }
  return undefined;
}

describe("createConntrack() on an older kernel", () => {
  const SOURCES = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "fd00::1", "fd00::2"];
  const deleteAll = (socket: FakeConntrackSocket): number => createConntrack(() => socket).deleteFlowsWhere(() => true);

  it("deletes the other flows of both families before it reports a failure", () => {
    const socket = new FakeConntrackSocket(SOURCES, { "10.0.0.2": EPERM });
    assert.throws(
      () => deleteAll(socket),
      (error) => hasErrno(error, "EPERM"),
    );
    assert.deepEqual([...socket.sources], ["10.0.0.2"]);
  });

  it("does not count a flow that has already expired", () => {
    assert.equal(deleteAll(new FakeConntrackSocket(SOURCES, { "10.0.0.2": ENOENT })), 4);
  });

  it("removes an offloaded flow by letting it expire", () => {
    const socket = new FakeConntrackSocket(SOURCES, { "10.0.0.2": EBUSY });
    assert.equal(deleteAll(socket), 5);
    assert.deepEqual([...socket.sources], []);
  });

  it("finds exactly the flows of an IPv6 address although the kernel inverts the filter", () => {
    const socket = new FakeConntrackSocket(SOURCES);
    for (const part of createConntrack(() => socket, 0).flowsOf(["10.0.0.2", "fd00::2"]))
      for (const entry of part) entry.delete();
    assert.deepEqual([...socket.sources], ["10.0.0.1", "10.0.0.3", "fd00::1"]);
  });
});

it("decodes every address of a table that has more addresses than the decoder caches", () => {
  const sources = Array.from({ length: 10_000 }, (_, i) => `10.0.${i >> 8}.${i & 255}`);
  const flows = createConntrack(() => new FakeConntrackSocket(sources)).flows();
  assert.deepEqual(
    flows.map(({ original, reply }) => [original.source, reply.destination]),
    sources.map((source) => [source, source]),
  );
});
