import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage } from "@bulrush/base/heap";
import { LabelKeys } from "./label-set.ts";

async function heapBytes(): Promise<number> {
  await collectGarbage();
  return process.memoryUsage().heapUsed;
}

test("the labels of deleted pods do not keep the messages that carried them in memory", async () => {
  const keys = new LabelKeys();
  const before = await heapBytes();
  for (let i = 0; i < 10_000; i++) {
    // The decoder returns each string as a slice of a longer one. These messages total 40 MB.
    const message = Buffer.from(`a-unique-value-${i}`.padEnd(4000)).toString("latin1");
    const value = message.slice(0, message.indexOf(" "));
    assert.equal(keys.makeSet(new Map([["job", value]]))[1], value);
  }
  const growth = (await heapBytes()) - before;
  assert.ok(growth < 8e6, `the heap grew by ${growth} bytes`);
  assert.equal(keys.size, 1);
});
