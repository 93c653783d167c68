import assert from "node:assert/strict";
import { readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { AbandonedRecord } from "./abandoned-record.ts";

const DAY_MS = 86_400_000;

test("deletes a record only after its last flow has expired, and never one that a manager still writes", async () => {
  const directory = tempDirectory();
  const record = new AbandonedRecord(directory);
  const checkOn = (day: number) => record.deleteIfExpired(day * DAY_MS);
  function write(name: string, day: number): void {
    writeFileSync(join(directory, name), "flows");
    utimesSync(join(directory, name), new Date(day * DAY_MS), new Date(day * DAY_MS));
  }
  assert.equal(await new AbandonedRecord(join(directory, "missing")).deleteIfExpired(0), false);
  assert.deepEqual([await checkOn(100), await checkOn(100)], [false, false]);
  write("flows.db", 10);
  write("flows.db-wal", 20);
  assert.equal(await checkOn(100), false, "a manager may be starting after a long power-off");
  write("flows.db-wal", 100);
  assert.deepEqual([await checkOn(100), await checkOn(130.9)], [false, false]);
  assert.equal(readdirSync(directory).length, 2);
  assert.equal(await checkOn(131), true);
  assert.deepEqual(readdirSync(directory), []);
});
