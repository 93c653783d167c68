import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ConfigUpdate } from "@bulrush/proto";
import { silentLogger } from "@bulrush/runtime";
import type { SettingsChange } from "./effective-settings.ts";
import { EXIT_RESTART, SettingsReloader } from "./settings-reloader.ts";

const MESSAGE = { source_to_raw_config: new Map() } as unknown as ConfigUpdate;

/** Creates a reloader for which every change needs the given kind of reload. */
function setUp(reload: string, canRebuild: boolean): { reloader: SettingsReloader; events: string[] } {
  const events: string[] = [];
  const change = { reload: new Set([reload]), changed: [], loaded: {} } as unknown as SettingsChange;
  const reloader = new SettingsReloader({
    settings: { propose: () => change, commit() {}, current: change.loaded, overridePause: () => false },
    logger: silentLogger,
    shutdown: { signal: new AbortController().signal, request: ({ exitCode }) => void events.push(`exit ${exitCode}`) },
    onSettings: () => events.push("settings"),
    reconfigureDataplane: async () => events.push("dataplane"),
    canRebuildGraph: () => canRebuild,
    async rebuildGraph() {
      events.push("graph");
      return true;
    },
    encapsulation: () => undefined,
  });
  return { reloader, events };
}

for (const [reload, canRebuild, expected] of [
  ["dataplane", true, ["settings", "dataplane"]],
  ["graph", true, ["graph"]],
  ["graph", false, [`exit ${EXIT_RESTART}`]],
  ["restart", true, [`exit ${EXIT_RESTART}`]],
] as const)
  test(`a change of the ${reload} kind causes ${expected.join(" and ")}, before the newest mark`, async () => {
    const { reloader, events } = setUp(reload, canRebuild);
    reloader.onConfig(MESSAGE);
    reloader.markAfterReloads(() => events.push("old mark"));
    reloader.markAfterReloads(() => events.push("mark"));
    await nextTurn();
    assert.deepEqual(events, [...expected, "mark"]);
  });

test("ignores settings from when the datastore stops being ready until a graph runs again", async () => {
  const { reloader, events } = setUp("dataplane", true);
  reloader.onDatastoreNotReady();
  reloader.onDatastoreNotReady();
  reloader.onConfig(MESSAGE);
  await nextTurn();
  assert.deepEqual([events, reloader.awaitsDatastore], [["graph"], true]);
  reloader.onGraphRunning();
  reloader.onConfig(MESSAGE);
  await nextTurn();
  assert.deepEqual(events, ["graph", "settings", "dataplane"]);
});
