/** Opens the databases that earlier releases wrote. Their times are relative to the rig's clock, so they never expire. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import type { DatabaseLocation } from "../record/storage/database.ts";
import { DAY_SECS, flow, ms, RecordRig } from "./record-rig.ts";
import { DB, range, type RecordTest, WEB } from "./record-test.ts";

const SAMPLES = join(import.meta.dirname, "../../testdata/stored");
const WRITTEN_SECS = 3 * DAY_SECS + 20;

export function storedSamplesSuite(it: RecordTest): void {
  for (const [title, sample, steps] of [
    ["a database of format 001", "001.sql", 0],
    ["a database of format 001 whose conversion is interrupted after each step", "001.sql", 6],
    ["a database that release 0.2.0 has half converted", "002-half-converted.ENGINE.sql", 0],
  ] as const)
    it(`${title} keeps every connection, and its totals get no times`, async (start, location) => {
      await load(location, sample);
      for (const _ of range(steps)) {
        const interrupted = new RecordRig(location, WRITTEN_SECS, []);
        await interrupted.writer.migrateStep(ms(WRITTEN_SECS));
        await interrupted.writer.close();
        await assert.rejects(interrupted.query(), /being upgraded/);
      }

      const rig = await start(WRITTEN_SECS, WEB.update, DB.update);
      const before = JSON.parse(read(location, "001.json")) as FlowRecord;
      const after = await rig.query();
      assert.deepEqual(withoutDenials(after.flows), withoutDenials(before.flows));
      assert.deepEqual(
        [after.fromMs, after.gaps, new Set(after.coverage)],
        [before.fromMs, before.gaps, new Set(before.coverage)],
      );

      // The flow to port 80 had 10,001 connections on the first day, and one on the fourth.
      const counts = async (fromDay: number, toDay: number): Promise<unknown[]> => {
        const { flows } = await rig.query({ sinceMs: ms(fromDay * DAY_SECS), untilMs: ms(toDay * DAY_SECS) });
        return flows.map(({ count, undated }) => [count, undated?.count]);
      };
      assert.deepEqual([await counts(1, 2), await counts(3, 4)], [[[0, 10_002]], [[1, 10_001]]]);

      const next = [flow(WEB.own, DB.far, WRITTEN_SECS)];
      for (const sequence of [7, 8]) await rig.at(WRITTEN_SECS + 5).upload("a", next, { stream: "last", sequence });
      const settled = await rig.settle();
      assert.ok(settled.includes("shop/web > shop/db:80 10003/10003"), "a retry counts once, and in the imported row");
      assert.ok(settled.includes("shop/web > ?:99 1/1"), "a flow that waited for its names is kept");
    });

  it("a database of format 002 gives the answer of the release that wrote it", async (start, location) => {
    await load(location, "002.ENGINE.sql");
    const rig = await start(WRITTEN_SECS + 66, WEB.update, DB.update);
    const before = JSON.parse(read(location, "002.ENGINE.json")) as FlowRecord;
    const after = await rig.query();
    assert.deepEqual(withoutDenials(after.flows), withoutDenials(before.flows));
    assert.partialDeepStrictEqual(after, before);
  });

  it("every migration has a stored sample", async (start) => {
    const rig = await start(0);
    const migrations = await rig.sql<{ name: string }>("SELECT name FROM kysely_migration");
    const sampled = new Set(readdirSync(SAMPLES).map((file) => file.split(".")[0]));
    for (const { name } of migrations) assert.ok(sampled.has(name), `Add a sample of format ${name} to ${SAMPLES}`);
  });
}

function read({ url }: DatabaseLocation, name: string): string {
  return readFileSync(join(SAMPLES, name.replace("ENGINE", url === "" ? "sqlite" : "postgres")), "utf8");
}

async function load(location: DatabaseLocation, name: string): Promise<void> {
  const rig = new RecordRig(location, WRITTEN_SECS, []);
  for (const statement of read(location, name).trim().split(";\n")) await rig.sql(statement);
}

/** A denial's explanation is computed for each query, and is not stored. */
function withoutDenials(flows: readonly RecordedFlow[]): Set<object> {
  return new Set(flows.map(({ denial: _denial, ...fields }) => fields));
}
