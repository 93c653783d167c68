import assert from "node:assert/strict";
import { test } from "node:test";
import { constants, zstdCompressSync } from "node:zlib";
import fc from "fast-check";
import { catchProto } from "../testing/catch-proto.ts";
import {
  decodeClientMessage,
  decodeMessage,
  decodeServerMessage,
  encodeMessage,
  frameSnapshot,
  packKV,
} from "./codec.ts";
import { ProtoError, type ProtoErrorCode } from "./errors.ts";
import type { KV } from "./kv.ts";
import { CLIENT_MESSAGE_LIMITS, type DecodeLimits, SERVER_MESSAGE_LIMITS } from "./limits.ts";
import { type Delta, MAX_POSITION_KINDS, PROTOCOL_VERSION, type SyncMessage } from "./message.ts";
import { packBody } from "./msgpack.ts";

const LIMITS: DecodeLimits = { ...SERVER_MESSAGE_LIMITS, from: "either" };
const ACK_BODY = [0x92, 0x03, 0x05];

function plain(body: readonly number[] | Uint8Array): Buffer {
  return Buffer.from([0, ...body]);
}

/** Encodes an array of fields as a frame without validating it. */
function uncheckedFrame(fields: readonly unknown[]): Buffer {
  return plain(packBody(fields));
}

function zstd(body: Uint8Array, params: Record<number, number> = { [constants.ZSTD_c_checksumFlag]: 1 }): Buffer {
  return Buffer.concat([Buffer.from([1]), zstdCompressSync(body, { params })]);
}

function deltaOf(kvs: readonly KV[]): Delta {
  return { type: "delta", fromSequence: 1, sequence: 2, kvs, seenAtMs: 3 };
}

function kvOf(value: unknown, path = "/calico/v1/config/x"): KV {
  return { path, value, revision: "1", updateType: "updated" };
}

const HELLO = [1, PROTOCOL_VERSION];
const kv = ["/calico/v1/config/x", "value", "1", 2];
const peers = Array.from({ length: 65 }, () => "a:1");

/** Invalid frames as [title, frame, expected error code, expected field name]. */
const BAD_FRAMES: readonly (readonly [string, Buffer, ProtoErrorCode, string?])[] = [
  ["empty", Buffer.alloc(0), "PROTO_TRUNCATED"],
  ["no body", plain([]), "PROTO_TRUNCATED"],
  ["unknown codec", Buffer.from([2, ...ACK_BODY]), "PROTO_UNKNOWN_CODEC"],
  ["not an array", plain([0x05]), "PROTO_MALFORMED"],
  ["a map", plain([0x80]), "PROTO_MALFORMED"],
  ["bytes after the message", plain([...ACK_BODY, 0x00]), "PROTO_MALFORMED"],
  ["empty array", plain([0x90]), "PROTO_UNKNOWN_TYPE"],
  ["unknown message", uncheckedFrame([200]), "PROTO_UNKNOWN_TYPE"],
  ["message number as text", uncheckedFrame(["ack", 1]), "PROTO_UNKNOWN_TYPE"],
  ["array of 2^32-1", plain([0xdd, 0xff, 0xff, 0xff, 0xff]), "PROTO_TRUNCATED"],
  ["map of 2^32-1", plain([0xdf, 0xff, 0xff, 0xff, 0xff]), "PROTO_TRUNCATED"],
  ["string of 2^32-1", plain([0xdb, 0xff, 0xff, 0xff, 0xff]), "PROTO_TRUNCATED"],
  ["nested 100 levels deep", plain([...Array<number>(100).fill(0x91), 0xc0]), "PROTO_TOO_BIG"],
  ["nested 50,000 levels deep", plain([...Array<number>(50_000).fill(0x91), 0xc0]), "PROTO_TOO_BIG"],
  ["binary", plain([0x92, 0x03, 0xc4, 0x01, 0x00]), "PROTO_MALFORMED"],
  ["never-used token", plain([0x92, 0x03, 0xc1]), "PROTO_MALFORMED"],
  ["date", plain([0x92, 0x03, 0xd6, 0xff, 0, 0, 0, 0]), "PROTO_MALFORMED"],
  ["regular expression", plain([0x92, 0x03, 0xc7, 0x00, 0x78, 0x92, 0xa1, 0x61, 0xa0]), "PROTO_MALFORMED"],
  ["reference", plain([0x92, 0x03, 0xd6, 0x70, 0, 0, 0, 1]), "PROTO_MALFORMED"],
  ["error object", plain([0x92, 0x03, 0xd4, 0x65, 0x00, 0x90]), "PROTO_MALFORMED"],
  ["record that is not defined", plain([0x92, 0x03, 0x41]), "PROTO_MALFORMED"],
  ["record id out of range", plain([0x92, 0x03, 0xd4, 0x72, 0x80, 0x90]), "PROTO_MALFORMED"],
  ["non-array record field names", plain([0x92, 0x03, 0xd4, 0x72, 0x40, 0xa1, 0x61]), "PROTO_MALFORMED"],
  ["non-string record field name", plain([0x92, 0x03, 0xd4, 0x72, 0x40, 0x91, 0x01, 0x01]), "PROTO_MALFORMED"],
  ["non-string map key", plain([0x92, 0x03, 0x81, 0x01, 0x01]), "PROTO_MALFORMED"],
  ["two-byte record", plain([0x92, 0x03, 0xd5, 0x72, 0x40, 0x00, 0x90]), "PROTO_MALFORMED"],
  ["ack without sequence", uncheckedFrame([3]), "PROTO_BAD_FIELD", "ack.sequence"],
  ["nil sequence", uncheckedFrame([3, null]), "PROTO_BAD_FIELD", "ack.sequence"],
  ["negative sequence", uncheckedFrame([3, -1]), "PROTO_BAD_FIELD", "ack.sequence"],
  ["fractional sequence", uncheckedFrame([3, 1.5]), "PROTO_BAD_FIELD", "ack.sequence"],
  ["sequence over 2^53", uncheckedFrame([3, 2 ** 53]), "PROTO_BAD_FIELD", "ack.sequence"],
  ["sequence of 64 bits", plain([0x92, 3, 0xcf, ...Array<number>(8).fill(255)]), "PROTO_BAD_FIELD", "ack.sequence"],
  ["NaN timestamp", uncheckedFrame([2, Number.NaN]), "PROTO_BAD_FIELD", "pong.pingSentAtMs"],
  ["infinite timestamp", uncheckedFrame([2, Number.POSITIVE_INFINITY]), "PROTO_BAD_FIELD", "pong.pingSentAtMs"],
  ["hello with version -1", uncheckedFrame([1, -1, "h", "felix", "", "c"]), "PROTO_BAD_FIELD", "hello.version"],
  ["hello without host", uncheckedFrame([...HELLO, "", "felix", "", "c"]), "PROTO_BAD_FIELD", "hello.hostname"],
  [
    "hello with a long host",
    uncheckedFrame([...HELLO, "h".repeat(254), "felix", "", "c"]),
    "PROTO_BAD_FIELD",
    "hello.hostname",
  ],
  ["hello with an unknown syncer", uncheckedFrame([...HELLO, "h", "cats", "", "c"]), "PROTO_BAD_FIELD", "hello.syncer"],
  [
    "hello with long info",
    uncheckedFrame([...HELLO, "h", "bgp", "i".repeat(513), "c"]),
    "PROTO_BAD_FIELD",
    "hello.info",
  ],
  ["hello without client id", uncheckedFrame([...HELLO, "h", "felix", ""]), "PROTO_BAD_FIELD", "hello.clientId"],
  ["hello of version 2", uncheckedFrame([1, 2, "h", "felix", "", "c", ["e", 1]]), "PROTO_UNSUPPORTED_VERSION"],
  ["hello of a later version with other fields", uncheckedFrame([1, 9999, true]), "PROTO_UNSUPPORTED_VERSION"],
  ["welcome of version 2", uncheckedFrame([16, 2, "e", "felix", "snapshot", 1, "k", ""]), "PROTO_UNSUPPORTED_VERSION"],
  ["scope as text", uncheckedFrame([6, "all"]), "PROTO_BAD_FIELD", "scope.scope"],
  ["scope as array", uncheckedFrame([6, [true, []]]), "PROTO_BAD_FIELD", "scope.scope.allPeers"],
  ["scope as map", uncheckedFrame([6, new Map([["allPeers", true]])]), "PROTO_BAD_FIELD", "scope.scope.allPeers"],
  [
    "address with a control character",
    uncheckedFrame([19, 1, 2, [], 0, [{ address: "\n", isOwned: true }]]),
    "PROTO_BAD_FIELD",
    "delta.addresses[0].address",
  ],
  [
    "address without ownership",
    uncheckedFrame([19, 1, 2, [], 0, [{ address: "10.0.0.1" }]]),
    "PROTO_BAD_FIELD",
    "delta.addresses[0].isOwned",
  ],
  ["unknown status", uncheckedFrame([20, 1, "fine"]), "PROTO_BAD_FIELD", "status.status"],
  ["reject code as number", uncheckedFrame([22, 1, "", 0, []]), "PROTO_BAD_FIELD", "reject.code"],
  ["peer as number", uncheckedFrame([22, "internal", "", 0, ["a:1", 2]]), "PROTO_BAD_FIELD", "reject.peers[1]"],
  ["KVs as text", uncheckedFrame([17, "kvs"]), "PROTO_BAD_FIELD", "snapshot.kvs"],
  ["KV as text", uncheckedFrame([17, [kv, "kv"]]), "PROTO_BAD_FIELD", "snapshot.kvs[1]"],
  ["KV with an empty path", uncheckedFrame([17, [["", ...kv.slice(1)]]]), "PROTO_BAD_FIELD", "snapshot.kvs[0].path"],
  [
    "KV with a long path",
    uncheckedFrame([17, [["p".repeat(2049), "v", "1", 2]]]),
    "PROTO_BAD_FIELD",
    "snapshot.kvs[0].path",
  ],
  [
    "KV with a bad revision",
    uncheckedFrame([19, 1, 2, [["p", "v", 7, 2]], 0]),
    "PROTO_BAD_FIELD",
    "delta.kvs[0].revision",
  ],
  [
    "KV with a bad type",
    uncheckedFrame([19, 1, 2, [["p", "v", "", 4]], 0]),
    "PROTO_BAD_FIELD",
    "delta.kvs[0].updateType",
  ],
  ["zstd: too short", Buffer.from([1, 0x28, 0xb5]), "PROTO_TRUNCATED"],
  ["zstd: not zstd", Buffer.from([1, ...ACK_BODY, 0, 0, 0]), "PROTO_BAD_COMPRESSION"],
  ["zstd: no checksum", zstd(Buffer.from(ACK_BODY), {}), "PROTO_BAD_COMPRESSION"],
];

for (const [name, frame, code, field] of BAD_FRAMES)
  test(`decodeMessage() rejects a frame: ${name}`, () => {
    const error = catchProto(() => decodeMessage(frame, LIMITS));
    assert.equal(error.code, code);
    assert.equal(error.data["field"], field);
    if (field !== undefined) assert.ok(error.message.includes(field), error.message);
  });

test("decodeMessage() rejects a compressed body whose checksum is wrong", () => {
  const frame = zstd(Buffer.from(ACK_BODY));
  frame[frame.length - 1] = (frame[frame.length - 1] as number) ^ 1;
  assert.equal(catchProto(() => decodeMessage(frame, LIMITS)).code, "PROTO_BAD_COMPRESSION");
});

test("decodeMessage() stops decompressing at the body size limit", () => {
  const bomb = zstd(Buffer.alloc(64 * 1024 * 1024));
  assert.ok(bomb.length < 32 * 1024);
  const error = catchProto(() => decodeMessage(bomb, LIMITS));
  assert.equal(error.code, "PROTO_TOO_BIG");
  assert.equal(error.data["limit"], LIMITS.maxBodyBytes);
});

test("decodeMessage() rejects a window larger than any body", () => {
  // The zstd descriptor 0x04 announces a checksum and a window descriptor. The window exponent of 21 requests 2^(10 +
  // 21) bytes (RFC 8878 section 3.1.1.1.2).
  const frame = Buffer.from([1, 0x28, 0xb5, 0x2f, 0xfd, 0x04, 21 << 3, 1, 0, 0, 0, 0, 0, 0]);
  assert.equal(catchProto(() => decodeMessage(frame, LIMITS)).code, "PROTO_BAD_COMPRESSION");
});

test("decodeMessage() rejects a million one-byte containers", () => {
  const items = Buffer.alloc(1_000_000, 0x80);
  const head = Buffer.from([0, 0x92, 17, 0xdd, 0x00, 0x0f, 0x42, 0x40]);
  const error = catchProto(() => decodeMessage(Buffer.concat([head, items]), LIMITS));
  assert.equal(error.code, "PROTO_TOO_BIG");
});

test("decodeMessage() enforces the frame size, body size and KV count limits", () => {
  const frame = encodeMessage(deltaOf([kvOf("a"), kvOf("b")]));
  const limits = { ...LIMITS, maxFrameBytes: frame.length, maxBodyBytes: frame.length - 1, maxKVs: 2 };
  assert.equal(decodeMessage(frame, limits).type, "delta");
  for (const [limit, value] of [
    ["maxFrameBytes", frame.length - 1],
    ["maxBodyBytes", frame.length - 2],
    ["maxKVs", 1],
  ] as const)
    assert.equal(catchProto(() => decodeMessage(frame, { ...limits, [limit]: value })).code, "PROTO_TOO_BIG", limit);
});

test("the client and server decoders reject messages sent in the wrong direction", () => {
  const ping: SyncMessage = { type: "ping", sentAtMs: 1 };
  const ack: SyncMessage = { type: "ack", sequence: 1 };
  assert.equal(catchProto(() => decodeClientMessage(encodeMessage(ping))).code, "PROTO_WRONG_DIRECTION");
  assert.equal(catchProto(() => decodeServerMessage(encodeMessage(ack))).code, "PROTO_WRONG_DIRECTION");
  assert.deepEqual(decodeClientMessage(encodeMessage(ack)), ack);
  assert.deepEqual(decodeServerMessage(encodeMessage(ping)), ping);
});

test("decodeClientMessage() accepts the largest hello and rejects an oversized frame", () => {
  const revision = Array.from({ length: 4 }, () => Number.MAX_SAFE_INTEGER);
  const hello: SyncMessage = {
    type: "hello",
    version: 65_535,
    hostname: "ü".repeat(253),
    syncer: "tunnel-ip-allocation",
    info: "ü".repeat(512),
    clientId: "c".repeat(64),
    position: Array.from({ length: MAX_POSITION_KINDS }, () => ({
      kind: "k".repeat(64),
      revision,
      digest: { count: Number.MAX_SAFE_INTEGER, modified: revision },
      epoch: "e".repeat(64),
    })),
  };
  assert.deepEqual(decodeClientMessage(encodeMessage(hello)), hello);
  const big = Buffer.alloc(CLIENT_MESSAGE_LIMITS.maxFrameBytes + 1);
  assert.equal(catchProto(() => decodeClientMessage(big)).code, "PROTO_TOO_BIG");
});

test("encodeMessage() rejects a message that exceeds the client's size limit", () => {
  const kvs = [kvOf("x".repeat(SERVER_MESSAGE_LIMITS.maxBodyBytes))];
  assert.equal(catchProto(() => encodeMessage({ type: "snapshot", kvs })).code, "PROTO_TOO_BIG");
});

const nestedArray = (levels: number): unknown => (levels === 0 ? 1 : [nestedArray(levels - 1)]);
const UNSENDABLE: readonly (readonly [string, KV, ProtoErrorCode])[] = [
  ["exceeds the nesting limit", kvOf(nestedArray(60)), "PROTO_TOO_BIG"],
  ["is nested 8,000 levels deep", kvOf(nestedArray(8000)), "PROTO_TOO_BIG"],
  ["contains binary data", kvOf({ a: Buffer.from("x") }), "PROTO_MALFORMED"],
  ["contains a date", kvOf({ a: new Date(0) }), "PROTO_MALFORMED"],
  ["has a path that is too long", kvOf(1, `/${"x".repeat(2048)}`), "PROTO_BAD_FIELD"],
  ["has no path", kvOf(1, ""), "PROTO_BAD_FIELD"],
];

test("packKV() refuses exactly the KVs that a snapshot message cannot carry", () => {
  for (const [name, kv, code] of UNSENDABLE) assert.equal(catchProto(() => packKV(kv)).code, code, name);
  // The message, its list and the KV take three of the 48 levels.
  const deepest = frameSnapshot([packKV(kvOf(nestedArray(45)))]);
  assert.partialDeepStrictEqual(decodeServerMessage(deepest.subarray(2)), { kvs: [{ value: nestedArray(45) }] });
  assert.equal(catchProto(() => packKV(kvOf(nestedArray(46)))).code, "PROTO_TOO_BIG");
});

test("frameSnapshot() rejects a message that exceeds the client's limits", () => {
  const { maxKVs, maxBodyBytes } = SERVER_MESSAGE_LIMITS;
  const small = packKV(kvOf(1));
  const half = packKV(kvOf("x".repeat(maxBodyBytes / 2)));
  assert.equal(catchProto(() => frameSnapshot(Array.from({ length: maxKVs + 1 }, () => small))).code, "PROTO_TOO_BIG");
  assert.equal(catchProto(() => frameSnapshot([half, half])).code, "PROTO_TOO_BIG");
});

test("encodeMessage() truncates a KV's revision, so that its length blocks no update", () => {
  const message = decodeServerMessage(encodeMessage(deltaOf([{ ...kvOf(1), revision: "x".repeat(257) }])));
  assert.partialDeepStrictEqual(message, { kvs: [{ revision: "x".repeat(256) }] });
});

for (const [title, kv, code] of UNSENDABLE) {
  test(`encodeMessage() rejects a KV that ${title}, as clients would`, () => {
    assert.equal(catchProto(() => encodeMessage(deltaOf([kvOf(1), kv]))).code, code);
    assert.equal(catchProto(() => encodeMessage({ type: "snapshot", kvs: [kv] })).code, code);
    // An encoding failure must not affect the next message.
    assert.ok(decodeServerMessage(encodeMessage(deltaOf([kvOf(1)]))));
  });
}

test("encodeMessage() enforces the decoder's limits on KV count and frame size", () => {
  const many = Array.from({ length: SERVER_MESSAGE_LIMITS.maxKVs + 1 }, () => kvOf(1));
  assert.equal(catchProto(() => encodeMessage(deltaOf(many))).code, "PROTO_TOO_BIG");
  const encodeString = (length: number): Buffer => encodeMessage(deltaOf([kvOf("x".repeat(length))]));
  const longest = SERVER_MESSAGE_LIMITS.maxFrameBytes - (encodeString(100_000).length - 100_000);
  assert.equal(decodeServerMessage(encodeString(longest)).type, "delta");
  assert.equal(catchProto(() => encodeString(longest + 1)).code, "PROTO_TOO_BIG");
});

test("both the encoder and the decoder truncate an overlong reason and peer list", () => {
  const reject = { type: "reject", code: "identity", reason: "x".repeat(2000), retryAfterMs: 0, peers } as const;
  const expected = { ...reject, reason: "x".repeat(1024), peers: peers.slice(0, 64) };
  assert.deepEqual(encodeMessage(reject), encodeMessage(expected));
  assert.deepEqual(decodeServerMessage(uncheckedFrame([22, "identity", reject.reason, 0, peers])), expected);
});

test("decodeMessage() ignores unknown fields, and reads an unknown code as internal", () => {
  const scope = { allPeers: true, namespaces: [] };
  assert.deepEqual(decodeClientMessage(uncheckedFrame([6, { ...scope, more: 1 }, "more"])), { type: "scope", scope });
  assert.partialDeepStrictEqual(decodeServerMessage(uncheckedFrame([23, "new", "", 0, []])), { code: "internal" });
});

test("encodeMessage() sends no property that the schema lacks", () => {
  const scope = { allPeers: true, namespaces: [] };
  const wider = { ...scope, local: "x" };
  assert.deepEqual(encodeMessage({ type: "scope", scope: wider }), encodeMessage({ type: "scope", scope }));
});

test("an error says what a field should be, and does not quote a long value", () => {
  const { message } = catchProto(() => decodeClientMessage(uncheckedFrame([...HELLO, "h".repeat(9000)])));
  assert.equal(message, "Field hello.hostname is a string of 9000 characters, expected a string of length 1 to 253");
});

test("field names that are special to JavaScript or msgpackr do not affect other values", () => {
  for (const field of ["__keys__", "__proto__", "constructor", "toJSON", "hasOwnProperty"]) {
    const parent = `before${field}`;
    const hostile = [kvOf({ [parent]: 1, [field]: 2 }), kvOf({ constructor: 1, [field]: 2 })];
    assert.equal(decodeServerMessage(encodeMessage(deltaOf(hostile))).type, "delta");
    const message = deltaOf([kvOf({ [parent]: 1 })]);
    assert.deepEqual(decodeServerMessage(encodeMessage(message)), message);
  }
});

test("any value is either rejected by the encoder or accepted by the decoder", () => {
  const anything = fc.anything({
    withBigInt: true,
    withBoxedValues: true,
    withDate: true,
    withMap: true,
    withNullPrototype: true,
    withSet: true,
    withTypedArray: true,
  });
  fc.assert(
    fc.property(anything, (value) => {
      let frame: Buffer;
      try {
        frame = encodeMessage(deltaOf([kvOf(value)]));
      } catch (error) {
        return error instanceof ProtoError;
      }
      return decodeServerMessage(frame).type === "delta";
    }),
    { numRuns: 500 },
  );
});

test("encodeMessage() allocates a separate buffer for every frame", () => {
  const first = encodeMessage(deltaOf([kvOf("first")]));
  const copy = Buffer.from(first);
  for (let i = 0; i < 1000; i++) encodeMessage(deltaOf([kvOf("x".repeat(i))]));
  assert.deepEqual(first, copy);
  assert.equal(first.buffer.byteLength, first.length);
});

test("encodeMessage() compresses at or above the size threshold if that shrinks the frame", () => {
  const message = deltaOf([kvOf("a".repeat(1000))]);
  const body = encodeMessage(message).length - 1;
  const compressed = encodeMessage(message, { compressFromBytes: body });
  assert.equal(compressed[0], 1);
  assert.ok(compressed.length < body);
  assert.deepEqual(decodeMessage(compressed, LIMITS), message);
  assert.equal(encodeMessage(message, { compressFromBytes: body + 1 })[0], 0);
  assert.equal(encodeMessage({ type: "ack", sequence: 1 }, { compressFromBytes: 0 })[0], 0);
});

test("decodeMessage() returns a value that shares no memory with the frame", () => {
  const message = deltaOf([kvOf({ nets: ["10.0.0.0/8"], labels: new Map([["a", "b"]]) })]);
  const frame = encodeMessage(message);
  const decoded = decodeMessage(frame, LIMITS);
  frame.fill(0);
  assert.deepEqual(decoded, message);
});

/** Generates the scalar values that a datastore can contain. */
const leaf = fc.oneof(
  fc.string(),
  fc.integer(),
  fc.integer({ min: 0x40, max: 0x7f }),
  fc.double({ noNaN: true }).filter((number) => !Object.is(number, -0)),
  fc.boolean(),
  fc.constant(null),
);
const name = fc.string({ maxLength: 8 }).filter((text) => text !== "__proto__");
const value = fc.letrec<{ any: unknown }>((tie) => ({
  any: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    leaf,
    fc.array(tie("any"), { maxLength: 6 }),
    fc.array(fc.tuple(name, tie("any")), { maxLength: 6 }).map((entries) => Object.fromEntries(entries)),
    fc.array(fc.tuple(fc.string(), fc.string()), { maxLength: 6 }).map((entries) => new Map(entries)),
  ),
})).any;

test("arbitrary values survive an encode and decode round trip", () => {
  fc.assert(
    fc.property(fc.array(value, { maxLength: 20 }), fc.boolean(), (values, compress) => {
      const message = deltaOf(values.filter((item) => item !== null).map((item) => kvOf(item)));
      const frame = encodeMessage(message, compress ? { compressFromBytes: 0 } : {});
      assert.deepEqual(decodeMessage(frame, LIMITS), message);
    }),
    { numRuns: 300 },
  );
});

test("a message with more record shapes than record IDs survives a round trip", () => {
  const shapes = Array.from({ length: 300 }, (_, i) => kvOf({ [`a${i}`]: i, [`b${i}`]: { [`c${i % 7}`]: 100 } }));
  const message = deltaOf([...shapes, ...shapes.toReversed(), ...shapes]);
  assert.deepEqual(decodeMessage(encodeMessage(message), LIMITS), message);
});

test("the encoding of a frame does not depend on earlier frames", () => {
  const message = deltaOf([kvOf({ nets: [], labels: new Map() })]);
  const before = encodeMessage(message).toString("hex");
  for (let i = 0; i < 100; i++) decodeMessage(encodeMessage(deltaOf([kvOf({ [`x${i}`]: { y: i } })])), LIMITS);
  assert.equal(encodeMessage(message).toString("hex"), before);
  assert.deepEqual(decodeMessage(Buffer.from(before, "hex"), LIMITS), message);
});

test("resource label maps are objects in memory and Maps on the wire", () => {
  const path = "/calico/resources/v3/projectcalico.org/kubernetesservices/ns/s";
  const resource = {
    metadata: { name: "s", labels: { "a/b": "c" }, annotations: JSON.parse('{"__proto__":"p"}') as object },
    spec: { selector: { app: "x" }, labelsToApply: { l: "m" }, ports: [{ port: 80 }] },
  };
  const frame = encodeMessage(deltaOf([kvOf(resource, path)]));
  const decoded = decodeMessage(frame, LIMITS);
  assert.deepEqual(decoded, deltaOf([kvOf(resource, path)]));
  // The decoder converts label Maps to objects only under resource paths, so decoding the same value under another path
  // reveals its wire form.
  const wire = decodeMessage(
    Buffer.from(frame.toString("latin1").replace("/resources/", "/sesources/"), "latin1"),
    LIMITS,
  );
  assert.deepEqual((wire as Delta).kvs[0]?.value, {
    metadata: { name: "s", labels: new Map([["a/b", "c"]]), annotations: new Map([["__proto__", "p"]]) },
    spec: { selector: new Map([["app", "x"]]), labelsToApply: new Map([["l", "m"]]), ports: [{ port: 80 }] },
  });
});

test("a resource with an unexpected shape survives a round trip unchanged", () => {
  const path = "/calico/resources/v3/projectcalico.org/nodes/n";
  for (const malformed of [
    "text",
    7,
    ["a"],
    { metadata: null },
    { metadata: { labels: null } },
    { metadata: [], spec: "s" },
  ]) {
    const message = deltaOf([kvOf(malformed, path)]);
    assert.deepEqual(decodeMessage(encodeMessage(message), LIMITS), message);
  }
});

test("long keys and records with many fields survive a round trip", () => {
  const key = "k".repeat(65_536);
  const wide = Object.fromEntries(Array.from({ length: 4096 }, (_, i) => [i, i]));
  const message = deltaOf([kvOf(new Map([[key, "v"]])), kvOf({ [key]: 1 }), kvOf(wide)]);
  assert.deepEqual(decodeServerMessage(encodeMessage(message)), message);
});
