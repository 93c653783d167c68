import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { FrameReader, maskedFrame } from "./frame-reader.ts";

/** Builds an unmasked binary WebSocket frame (RFC 6455 section 5.2). */
function serverFrame(payload: Uint8Array): Buffer {
  const { length } = payload;
  const hex = (digits: number): string => length.toString(16).padStart(digits, "0");
  const header = length < 126 ? `82${hex(2)}` : length < 65_536 ? `827e${hex(4)}` : `827f${hex(16)}`;
  return Buffer.concat([Buffer.from(header, "hex"), payload]);
}

test("reassembles frames split at arbitrary offsets", () => {
  const lengths = fc.oneof(fc.integer({ min: 0, max: 200 }), fc.integer({ min: 65_000, max: 66_000 }));
  fc.assert(
    fc.property(
      fc.array(lengths, { maxLength: 6 }),
      fc.array(fc.integer({ min: 1, max: 70_000 })),
      (sizes, chunkSizes) => {
        const payloads = sizes.map((size, i) => Buffer.alloc(size, i));
        let bytes = Buffer.concat(payloads.map(serverFrame));
        const reader = new FrameReader();
        const received: Buffer[] = [];
        const push = (chunk: Buffer): void =>
          reader.push(chunk, (opcode, payload) => {
            assert.equal(opcode, 2);
            received.push(Buffer.from(payload));
          });
        for (const chunkSize of chunkSizes) {
          push(bytes.subarray(0, chunkSize));
          bytes = bytes.subarray(chunkSize);
        }
        push(bytes);
        assert.deepEqual(received, payloads);
      },
    ),
    { numRuns: 50 },
  );
});

test("reassembles frames received one byte at a time", () => {
  const reader = new FrameReader();
  const received: string[] = [];
  const bytes = Buffer.concat([serverFrame(Buffer.from("one")), serverFrame(Buffer.alloc(300, "x"))]);
  for (const byte of bytes) reader.push(Buffer.from([byte]), (_, payload) => received.push(payload.toString()));
  assert.deepEqual(received, ["one", "x".repeat(300)]);
});

test("rejects an oversized frame before its payload arrives", () => {
  const header = Buffer.from([0x82, 127, 0, 0, 0, 16, 0, 0, 0, 0]);
  assert.throws(() => new FrameReader().push(header, () => {}), /frame of 68719476736 bytes exceeds/);
});

test("maskedFrame() encodes the mask and length according to RFC 6455 section 5.2", () => {
  assert.deepEqual([...maskedFrame(Buffer.from("ab"))], [0x82, 0x82, 0, 0, 0, 0, 0x61, 0x62]);
  assert.deepEqual([...maskedFrame(Buffer.alloc(0), 9)], [0x89, 0x80, 0, 0, 0, 0]);
  assert.deepEqual([...maskedFrame(Buffer.alloc(300)).subarray(0, 8)], [0x82, 0xfe, 1, 44, 0, 0, 0, 0]);
});
