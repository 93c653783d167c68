/** Runs the cases in testdata/acceptance/syncer.json, which specify the syncer's output and requests at each step. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { DatastoreError, type DatastoreErrorCode } from "../api/errors.ts";
import { ScriptedDriver, scriptedItem } from "../testing/scripted-driver.ts";
import { createSyncer } from "../syncer/syncer.ts";

const KIND = "CalicoNodeStatus";

interface ListResponse {
  readonly error?: DatastoreErrorCode;
  /** Maps each item name to its revision. */
  readonly items?: Readonly<Record<string, string>>;
  readonly revision?: string;
}

interface Step {
  /** Revision of a bookmark that the fake watch sends at the start of this test step, before it fails or ends. */
  readonly bookmark?: string;
  readonly error?: DatastoreErrorCode;
  readonly ends?: boolean;
  /** Milliseconds to advance the clock after the watch events. */
  readonly ms: number;
  /** Expected statuses and updates, in order. */
  readonly emitted: readonly string[];
  /** Expected list and watch requests, with their revisions. */
  readonly requests: readonly string[];
}

interface TestCase {
  readonly name: string;
  /** List responses, in order. The last response repeats for later requests. */
  readonly lists: readonly ListResponse[];
  /** Error codes that the first watch requests fail with. */
  readonly watchErrors?: readonly DatastoreErrorCode[];
  readonly steps: readonly Step[];
}

const FILE = join(import.meta.dirname, "..", "..", "testdata", "acceptance", "syncer.json");
const CASES = JSON.parse(readFileSync(FILE, "utf8")) as readonly TestCase[];

for (const { name, lists, watchErrors = [], steps } of CASES) {
  test(`the syncer ${name}`, async () => {
    const clock = new ManualClock(1_000_000);
    const driver = new ScriptedDriver();
    const emitted: string[] = [];
    driver.lists.set(
      KIND,
      lists.map(({ items, revision, error }) => ({
        ...(items && {
          pages: [
            Object.entries(items).map(([itemName, itemRevision]) =>
              scriptedItem(KIND, itemName, itemRevision, { node: "n", classes: ["Agent"] }),
            ),
          ],
        }),
        ...(revision !== undefined && { revision }),
        ...(error !== undefined && { error }),
      })),
    );
    driver.watchErrors.set(KIND, [...watchErrors]);
    const syncer = createSyncer("node-status", {
      driver,
      clock,
      callbacks: {
        onStatusUpdated: (status) => void emitted.push(`status ${status}`),
        onUpdates: (updates) => {
          for (const { type, path, value, revision } of updates)
            emitted.push([type, path.split("/").at(-1), ...(value === undefined ? [] : [revision])].join(" "));
        },
      },
    });
    syncer.start();
    for (const { bookmark, error, ends = false, ms, emitted: expected, requests } of steps) {
      if (bookmark !== undefined) driver.stream(KIND).emit({ type: "bookmark", revision: bookmark });
      if (error !== undefined)
        driver.stream(KIND).emit({ type: "error", error: new DatastoreError(error, { code: error }) });
      if (ends) driver.stream(KIND).end();
      await clock.advance(ms);
      assert.deepEqual([emitted.splice(0), driver.takeLog()], [expected, requests]);
    }
    await syncer.stop();
  });
}
