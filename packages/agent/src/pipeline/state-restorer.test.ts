import assert from "node:assert/strict";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { silentLogger } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import { updateOf } from "../testing/updates.ts";
import { StateRestorer } from "./state-restorer.ts";

const guid = (value: string): Update => updateOf({ type: "GlobalConfig", name: "ClusterGUID" }, value);
const HOST_ENDPOINT = updateOf({ type: "HostEndpoint", hostname: "elm", endpoint: "eth0" }, {});

async function restore(saved: readonly Update[], hasRules: boolean) {
  const clock = new ManualClock(Date.UTC(2027, 0, 1));
  const events: string[] = [];
  const restorer: StateRestorer = new StateRestorer({
    clock,
    logger: silentLogger,
    hostname: "elm",
    hasRules: () => hasRules,
    store: {
      checkPreviousStart: async () => {},
      attemptStart: async () => {},
      setAside: async () => void events.push("set aside"),
      async restore(onUpdates) {
        await onUpdates(saved);
        return { atMs: clock.nowMs(), position: [], isReadOnly: false };
      },
    },
    onRestored: (updates) => restorer.onInput(updates),
    enforce: async () => events.push("enforce"),
    onFailed: (error) => assert.ifError(error),
  });
  await restorer.restore();
  return { restorer, clock, events };
}

for (const [title, saved, hasRules, graceMs] of [
  ["while the kernel has rules", [HOST_ENDPOINT], true, 10_000],
  ["after a reboot", [guid("a")], false, 2000],
] as const)
  test(`waits ${graceMs} ms for the source ${title}`, async () => {
    const { clock, events } = await restore(saved, hasRules);
    await clock.advance(graceMs - 1);
    assert.deepEqual(events, []);
    await clock.advance(1);
    assert.deepEqual(events, ["enforce"]);
  });

test("protects host endpoints at once after a reboot", async () => {
  const { clock, events } = await restore([HOST_ENDPOINT], false);
  await clock.advance(1);
  assert.deepEqual(events, ["enforce"]);
});

test("never enforces the saved state once the source is in sync, or is another cluster", async () => {
  const synced = await restore([guid("a")], true);
  synced.restorer.onInput([guid("a")]);
  synced.restorer.onInSync();
  const moved = await restore([guid("a")], true);
  moved.restorer.onInput([guid("b")]);
  for (const { clock } of [synced, moved]) await clock.advance(60_000);
  assert.deepEqual([synced.events, synced.restorer.savedAt, moved.events], [[], undefined, ["set aside"]]);
});
