import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage, type ServerMessage } from "@bulrush/proto";
import { decodeFrames } from "./frame-decoder.ts";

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

async function decode(bytes: Uint8Array, size = bytes.length): Promise<ServerMessage[]> {
  const stream = new ReadableStream<Uint8Array>({
    start(controller) {
      for (let offset = 0; offset < bytes.length; offset += size)
        controller.enqueue(bytes.subarray(offset, offset + size));
      controller.close();
    },
  });
  const messages: ServerMessage[] = [];
  for await (const message of decodeFrames(stream)) messages.push(message);
  return messages;
}

test("decodeFrames() gives the same messages for every chunk size", async () => {
  const bytes = body(MESSAGES);
  for (let size = 1; size <= bytes.length; size++)
    assert.deepEqual(await decode(bytes, size), MESSAGES, `chunks of ${size} bytes`);
});

test("decodeFrames() rejects a truncated frame and an oversized length", async () => {
  await assert.rejects(decode(body(MESSAGES).subarray(0, -1)), /middle of a frame/);
  await assert.rejects(decode(new Uint8Array([0xff, 0, 0, 0])), /frame is too large/);
});
