import assert from "node:assert/strict";
import { test } from "node:test";
import { FileStore } from "./file-store.ts";

test("FileStore drops old versions of a large item without expiring a watch that keeps up", () => {
  const store = new FileStore();
  for (let i = 0; i < 10; i++) {
    const position = Number(store.revision);
    const value = { apiVersion: "v", kind: "Tier", metadata: { name: "t" }, spec: String(i).repeat(1_000_000) };
    store.replaceAll([{ item: { kind: "Tier", namespace: "", name: "t", value }, source: undefined }]);
    assert.equal(store.eventsAfter("Tier", position, 100)?.length, 1);
  }
  assert.ok(store.eventsAfter("Tier", 1, 100) === undefined);
});
