/** Checks the codec against frames that were written by hand from the specification, and against one message of each type. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { catchProto } from "../testing/catch-proto.ts";
import { EXAMPLE_MESSAGES } from "../testing/example-messages.ts";
import { decodeMessage, encodeMessage, frameMessage } from "./codec.ts";
import { type DecodeLimits, SERVER_MESSAGE_LIMITS } from "./limits.ts";

const LIMITS: DecodeLimits = { ...SERVER_MESSAGE_LIMITS, from: "either" };
const GOLDEN_DIRECTORY = new URL("../../testdata/golden/", import.meta.url);

/** Reads the bytes of a hex file, ignoring `#` comments and whitespace. */
function readGolden(name: string): Buffer {
  const text = readFileSync(new URL(`${name}.hex`, GOLDEN_DIRECTORY), "utf8");
  return Buffer.from(text.replaceAll(/#.*$/gm, "").replaceAll(/\s/g, ""), "hex");
}

test("a snapshot is encoded as in the golden frame", () => {
  assert.equal(encodeMessage(EXAMPLE_MESSAGES.snapshot).toString("hex"), readGolden("snapshot").toString("hex"));
  assert.deepEqual(decodeMessage(readGolden("snapshot"), LIMITS), EXAMPLE_MESSAGES.snapshot);
});

test("decodeMessage() decodes the compressed golden frame, and rejects every truncation of it", () => {
  const frame = readGolden("ack-zstd");
  assert.deepEqual(decodeMessage(frame, LIMITS), { type: "ack", sequence: 301 });
  for (let length = 0; length < frame.length; length++) {
    const error = catchProto(() => decodeMessage(frame.subarray(0, length), LIMITS));
    assert.equal(error.code, length > 5 ? "PROTO_BAD_COMPRESSION" : "PROTO_TRUNCATED", `${length} bytes`);
  }
});

for (const message of Object.values(EXAMPLE_MESSAGES))
  test(`a ${message.type} message survives a round trip, and every truncation of it is rejected`, () => {
    const frame = encodeMessage(message);
    assert.deepEqual(decodeMessage(frame, LIMITS), message);
    for (let length = 0; length < frame.length; length++) {
      const error = catchProto(() => decodeMessage(frame.subarray(0, length), LIMITS));
      assert.equal(error.code, "PROTO_TRUNCATED", `${length} bytes`);
    }
  });

test("frameMessage() puts the header before the frame, in one buffer", () => {
  const framed = frameMessage({ type: "snapshot-end", sequence: 300, count: 3 });
  // The WebSocket header, the codec byte, and the array [18, 300, 3].
  assert.equal(framed.toString("hex"), ["8207", "00", "9312cd012c03"].join(""));
  assert.equal(framed.buffer.byteLength, framed.length, "the frame does not share its buffer");
});
