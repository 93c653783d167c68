import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { readAhead } from "./read-ahead.ts";

test("readAhead() downloads 64 MiB for a reader that has stalled, and then waits", async () => {
  const chunk = Buffer.alloc(1024 * 1024);
  let downloaded = 0;
  async function* body(): AsyncGenerator<Buffer> {
    for (; downloaded < 1000; downloaded++) yield chunk;
  }
  readAhead(body(), false);
  for (let i = 0; i < 200; i++) await turn();
  assert.ok(downloaded >= 63 && downloaded <= 66, `${downloaded} MiB`);
});

test("readAhead() decompresses a body, and fails if it is truncated or its download fails", async () => {
  async function* body(bytes: Buffer, error?: Error): AsyncGenerator<Buffer> {
    yield bytes;
    if (error) throw error;
  }
  const bytes = gzipSync("pods");
  assert.equal(await text(readAhead(body(bytes), true)), "pods");
  await assert.rejects(text(readAhead(body(bytes.subarray(0, -1)), true)), { code: "Z_BUF_ERROR" });
  for (const isCompressed of [true, false]) {
    const chunks = readAhead(body(bytes, new Error("reset")), isCompressed);
    await turn();
    await assert.rejects(text(chunks), /reset/);
  }
});
