import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { EXAMPLE_MESSAGES } from "../testing/example-messages.ts";
import { decodeMessage, encodeMessage } from "./codec.ts";
import { ProtoError } from "./errors.ts";
import { type DecodeLimits, SERVER_MESSAGE_LIMITS } from "./limits.ts";
import type { SyncMessage } from "./message.ts";

const LIMITS: DecodeLimits = { ...SERVER_MESSAGE_LIMITS, from: "either" };
const RUNS = IS_LONG ? 100_000 : 5_000;
/** The heap growth in bytes allowed while decoding the mutated frames. */
const MAX_HEAP_GROWTH = 64 * 1024 * 1024;

const FRAMES: readonly Buffer[] = Object.values(EXAMPLE_MESSAGES).flatMap((message) => [
  encodeMessage(message),
  encodeMessage(message, { compressFromBytes: 0 }),
]);

/** MessagePack tokens that start containers, long values, extensions and records. */
const START_TOKENS = [
  0x40, 0x41, 0x80, 0x8f, 0x90, 0x9f, 0xbf, 0xc1, 0xc6, 0xc9, 0xd4, 0xd5, 0xdb, 0xdc, 0xdd, 0xdf, 0xff,
];
const byte = fc.oneof(fc.constantFrom(...START_TOKENS), fc.integer({ min: 0, max: 255 }));
const relativeOffset = fc.double({ min: 0, max: 1, noNaN: true, maxExcluded: true });

type Edit = (frame: Buffer) => Buffer;
const edit: fc.Arbitrary<Edit> = fc.oneof(
  fc.tuple(relativeOffset, byte).map(([position, to]): Edit => {
    return (frame) => {
      const out = Buffer.from(frame);
      if (out.length > 0) out[Math.floor(position * out.length)] = to;
      return out;
    };
  }),
  fc.tuple(relativeOffset, fc.array(byte, { maxLength: 6 })).map(([position, bytes]): Edit => {
    return (frame) => {
      const cut = Math.floor(position * frame.length);
      return Buffer.concat([frame.subarray(0, cut), Buffer.from(bytes), frame.subarray(cut)]);
    };
  }),
  fc.tuple(relativeOffset, relativeOffset).map(([from, to]): Edit => {
    return (frame) =>
      Buffer.concat([
        frame.subarray(0, Math.floor(from * frame.length)),
        frame.subarray(Math.floor(to * frame.length)),
      ]);
  }),
);

function tryDecode(frame: Buffer): SyncMessage | undefined {
  try {
    return decodeMessage(frame, LIMITS);
  } catch (error) {
    assert.ok(error instanceof ProtoError, `${frame.toString("hex")} threw ${String(error)}`);
    return undefined;
  }
}

test("decodeMessage() decodes a mutated frame or throws a ProtoError, within bounded memory", () => {
  const startBytes = process.memoryUsage().heapUsed;
  let accepted = 0;
  fc.assert(
    fc.property(fc.constantFrom(...FRAMES), fc.array(edit, { minLength: 1, maxLength: 4 }), (frame, edits) => {
      const mutated = edits.reduce((bytes, change) => change(bytes), frame);
      const message = tryDecode(mutated);
      if (message === undefined) return;
      accepted++;
      // Any accepted message must survive another encode and decode round trip.
      const sent = encodeMessage(message);
      assert.deepEqual(encodeMessage(decodeMessage(sent, LIMITS)), sent);
    }),
    { numRuns: RUNS },
  );
  assert.ok(accepted > 0 && accepted < RUNS, `${accepted} of ${RUNS} accepted`);
  assert.ok(process.memoryUsage().heapUsed - startBytes < MAX_HEAP_GROWTH);
});

test("decodeMessage() throws only ProtoError for random bytes", () => {
  fc.assert(
    fc.property(fc.array(byte, { maxLength: 200 }), (bytes) => {
      tryDecode(Buffer.from([0, ...bytes]));
      tryDecode(Buffer.from([1, ...bytes]));
    }),
    { numRuns: RUNS },
  );
});
