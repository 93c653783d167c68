import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Update } from "@bulrush/model";
import { SnapshotBuffer } from "./snapshot-buffer.ts";

function kv(name: string, value: string | undefined): Update {
  const key = { type: "GlobalConfig", name } as const;
  return { key, path: formatKey(key), value, revision: "", type: "new" };
}

test("SnapshotBuffer keeps the newest value of each existing key and drains in batches", () => {
  const buffer = new SnapshotBuffer();
  buffer.add([kv("a", "1"), kv("b", "1"), kv("c", "1")]);
  buffer.add([kv("a", "2"), kv("b", undefined), kv("d", "1")]);
  assert.equal(buffer.size, 3);
  const slices = [...buffer.drain(2)].map((slice) =>
    slice.map(({ path, value }) => `${path}=${JSON.stringify(value)}`),
  );
  assert.deepEqual(slices, [['/calico/v1/config/a="2"', '/calico/v1/config/c="1"'], ['/calico/v1/config/d="1"']]);
  assert.equal(buffer.size, 0);
});
