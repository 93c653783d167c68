import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage, type ServerMessage } from "@bulrush/proto";
import { FrameDecoder } from "./frame-decoder.ts";

const MESSAGES: readonly ServerMessage[] = [
  { type: "snapshot", kvs: [{ path: "/calico/v1/ready", value: true, revision: "1", updateType: "new" }] },
  { type: "snapshot-end", sequence: 3, count: 1 },
  { type: "status", sequence: 3, status: "in-sync" },
];

function body(messages: readonly ServerMessage[]): Uint8Array {
  return Buffer.concat(
    messages.map((message) => {
      const frame = encodeMessage(message);
      const length = Buffer.alloc(4);
      length.writeUInt32BE(frame.length);
      return Buffer.concat([length, frame]);
    }),
  );
}

test("FrameDecoder decodes the same messages for every chunk size", () => {
  const bytes = body(MESSAGES);
  for (let size = 1; size <= bytes.length; size++) {
    const decoder = new FrameDecoder();
    const decoded: ServerMessage[] = [];
    for (let offset = 0; offset < bytes.length; offset += size)
      decoded.push(...decoder.push(bytes.subarray(offset, offset + size)));
    decoder.end();
    assert.deepEqual(decoded, MESSAGES, `chunks of ${size} bytes`);
  }
});

test("FrameDecoder rejects a truncated frame and an oversized length", () => {
  const decoder = new FrameDecoder();
  decoder.push(body(MESSAGES).subarray(0, -1));
  assert.throws(() => decoder.end(), /middle of a frame/);
  assert.throws(() => new FrameDecoder().push(new Uint8Array([0xff, 0, 0, 0])), /frame is too large/);
});
