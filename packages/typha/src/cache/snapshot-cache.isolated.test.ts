/** In a shared process, the memory that other tests release would hide the growth. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { collectGarbage } from "@bulrush/base/heap";
import type { Value } from "@bulrush/model";
import { settingUpdate } from "../testing/updates.ts";
import { encodeSharedFrame } from "./frames.ts";
import { SnapshotCache } from "./snapshot-cache.ts";

test("the heap does not grow under sustained updates that no client has yet to read", async () => {
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame: encodeSharedFrame,
    yieldToEventLoop: turn,
  });
  const update = (round: number): void => {
    const value: unknown = { nets: [`10.0.${round}.0/24`], labels: new Map([["round", `r-${round}`]]) };
    const updates = Array.from({ length: 1000 }, (_, i) => ({
      ...settingUpdate(`k${i}=@1`),
      value: structuredClone(value) as Value,
    }));
    cache.publish({ updates, status: "in-sync", nowMs: 0 });
  };
  const liveBytes = async (): Promise<number> => {
    await turn();
    await collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  update(0);
  await cache.encodeSnapshot().then(() => {});
  const before = await liveBytes();
  for (let round = 1; round <= 30; round++) update(round);
  const growth = (await liveBytes()) - before;
  assert.ok(growth < cache.head.offsetBytes / 10, `The heap grew by ${growth} bytes`);
});
