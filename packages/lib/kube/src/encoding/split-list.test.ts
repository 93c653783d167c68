import assert from "node:assert/strict";
import { test } from "node:test";
import protobuf from "protobufjs";
import { type ResponseCodec, jsonCodec } from "./codec.ts";
import { protobufCodec } from "./protobuf.ts";

async function split(
  codec: ResponseCodec,
  bytes: Buffer,
  chunkBytes: number,
  maxBytes = 1000,
): Promise<[string[], unknown]> {
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let i = 0; i < bytes.length; i += chunkBytes) yield bytes.subarray(i, i + chunkBytes);
  }
  const items: string[] = [];
  const list = codec.splitList(chunks(), maxBytes);
  let next = await list.next();
  for (; !next.done; next = await list.next()) items.push(next.value.toString());
  return [items, next.value];
}

function field(number: number, ...parts: (string | Buffer)[]): Buffer {
  const value = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.from(
    protobuf.Writer.create()
      .uint32(8 * number + 2)
      .bytes(value)
      .finish(),
  );
}

function podList(items: readonly unknown[]): Buffer {
  const list = field(2, field(1, field(2, "7")), ...items.map((item) => field(2, JSON.stringify(item))));
  return Buffer.concat([Buffer.from("k8s\0"), field(1, field(2, "PodList")), list]);
}

const metadata = { resourceVersion: "7" };
const ITEMS = [{ items: [[1], {}], a: '"],[{\\' }, null, { "\\": "é😀" }, { long: "x".repeat(200) }];
const FORMATS: readonly [name: string, codec: ResponseCodec, encode: (items: readonly unknown[]) => Buffer][] = [
  ["a JSON list", jsonCodec, (items) => Buffer.from(JSON.stringify({ metadata, items }))],
  [
    "an indented list of custom resources",
    jsonCodec,
    (items) => Buffer.from(JSON.stringify({ items, metadata }, null, 1)),
  ],
  ["a protobuf list", protobufCodec, podList],
];

for (const [name, codec, encode] of FORMATS) {
  test(`splitList() finds the items of ${name} at any chunk size`, async () => {
    for (const items of [ITEMS, []])
      for (const chunkBytes of [1, 2, 3, 7, 64, 1000]) {
        const [texts, found] = await split(codec, encode(items), chunkBytes);
        assert.deepEqual([texts.map((text): unknown => JSON.parse(text)), found], [items, metadata]);
      }
  });

  test(`splitList() rejects ${name} that is cut off at any byte, or has an oversized item`, async () => {
    const bytes = encode(ITEMS);
    for (let length = 0; length < bytes.length; length++)
      await assert.rejects(split(codec, bytes.subarray(0, length), 64), `${length} bytes`);
    await assert.rejects(split(codec, bytes, 16, 150), /exceeds 150 bytes/);
  });
}

test("splitList() does not take other JSON for an empty list", async () => {
  for (const text of ['{"items":{}}', '{"other":[]}', '{"kind":"Status"}', "[]"])
    await assert.rejects(split(jsonCodec, Buffer.from(text), 64), text);
});
