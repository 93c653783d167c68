import assert from "node:assert/strict";
import { test } from "node:test";
import type { Hello } from "@bulrush/proto";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { encodeText } from "../testing/text-frames.ts";
import { settingUpdate } from "../testing/updates.ts";
import { testHello } from "../testing/websocket-client.ts";
import { openFullStream } from "./opening.ts";

test("openFullStream() never sends an outdated snapshot to a client from another replica", async () => {
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame: encodeText,
    yieldToEventLoop: () => new Promise((resolve) => setImmediate(resolve)),
  });
  const open = async (clientState: Partial<Hello>): Promise<number> =>
    (await openFullStream({ ...testHello("a"), ...clientState }, cache)).sequence;
  cache.publish({ updates: [settingUpdate("x=1@1")], nowMs: 0 });
  assert.equal(await open({}), 1);
  // The cached snapshot predates setting "y". A client that already has "y" must not receive that snapshot, because it
  // would delete and then recreate the setting.
  cache.publish({ updates: [settingUpdate("y=1@2")], nowMs: 0 });
  assert.equal(await open({}), 1, "a client without state receives the cached snapshot");
  assert.equal(await open({ epoch: "of another server", revision: 2 }), 2);
});
