import { getOrInsert } from "@bulrush/base";
import { sql } from "kysely";
import { createMeter } from "./coverage.ts";
import { type Database, HOUR_MS, load, type Meta, OPEN, RETENTION_MS, save, type Tables } from "./database.ts";

const DAY_MS = 24 * HOUR_MS;
/** How long and how many ended tenures are kept. Flows that arrive later have unknown peers. */
const TENURE_RETENTION_MS = DAY_MS;
const MAX_ENDED_TENURES = 1_000_000;
const TENURES_PER_STEP = 2000;
/** The label sets of a namespace that are kept although they are neither a pod's nor the latest of a flow. */
const MAX_SPARE_TRAITS = 1000;

/** Deletes what has expired. The running time of deleted tenures moves to the table `coverage`. */
export async function cleanUp(db: Database, meta: Meta, nowMs: number): Promise<void> {
  const previousDay = Math.floor(meta.steadyMs / DAY_MS);
  meta.steadyMs = Math.min(nowMs, meta.steadyMs + DAY_MS);
  const expiredMs = meta.steadyMs - RETENTION_MS;
  const ended = db.selectFrom("tenures").select("until_ms").where("until_ms", "<", OPEN);
  const excess = await ended.orderBy("until_ms", "desc").limit(1).offset(MAX_ENDED_TENURES).executeTakeFirst();
  const forgottenMs = Math.max(meta.steadyMs - TENURE_RETENTION_MS, excess?.until_ms ?? 0);
  const old = db.selectFrom("tenures").select("id").where("until_ms", "<", forgottenMs).limit(TENURES_PER_STEP);
  for (let deleted = TENURES_PER_STEP; deleted === TENURES_PER_STEP; ) {
    const tenures = await db.deleteFrom("tenures").where("id", "in", old).returningAll().execute();
    const runs = tenures.filter(({ namespace }) => namespace !== null);
    await fold(db, meta, runs, nowMs);
    deleted = tenures.length;
  }
  // The manager can no longer tell who had an address before then. The end of the last watch dates an outage.
  meta.watches = meta.watches
    .filter(([, toMs], i, all) => toMs > forgottenMs || i === all.length - 1)
    .map(([fromMs, toMs]) => [Math.min(Math.max(fromMs, forgottenMs), toMs), toMs]);
  // The rest reads all flows while uploads wait, so it runs once a day, unless a namespace floods the traits.
  const namespaces = db.selectFrom("traits").select("namespace").groupBy("namespace");
  const flooded = await namespaces.having(sql`count(*)`, ">", 2 * MAX_SPARE_TRAITS).executeTakeFirst();
  if (flooded === undefined && Math.floor(meta.steadyMs / DAY_MS) === previousDay) return;
  const { numDeletedRows } = await db.deleteFrom("flows").where("last_ms", "<", expiredMs).executeTakeFirstOrThrow();
  meta.flows -= Number(numDeletedRows);
  await db.deleteFrom("coverage").where("hour_ms", "<", expiredMs).execute();
  await db.deleteFrom("ledgers").where("to_ms", "<", expiredMs).execute();
  await sql`
    DELETE FROM traits WHERE id IN (
      SELECT id FROM (
        SELECT id, seen_ms, row_number() OVER (PARTITION BY namespace ORDER BY seen_ms DESC) AS place FROM traits
      ) AS ranked WHERE place > ${MAX_SPARE_TRAITS} OR seen_ms < ${expiredMs}
      EXCEPT SELECT traits FROM tenures EXCEPT SELECT source FROM flows EXCEPT SELECT destination FROM flows)
  `.execute(db);
}

async function fold(db: Database, meta: Meta, runs: readonly Tables["tenures"][], nowMs: number): Promise<void> {
  const { measure } = await createMeter(db, meta, runs, nowMs);
  const hours = new Map<string, Tables["coverage"]>();
  const add = (row: Tables["coverage"]): void => {
    const sum = getOrInsert(hours, row.id, () => ({ ...row, running_ms: 0, observed_ms: 0 }));
    sum.running_ms += row.running_ms;
    sum.observed_ms += row.observed_ms;
  };
  for (const run of runs) {
    const [namespace, fromMs] = [run.namespace ?? "", Math.max(run.run_ms, nowMs - RETENTION_MS)];
    for (let hour_ms = fromMs - (fromMs % HOUR_MS); hour_ms < run.until_ms; hour_ms += HOUR_MS) {
      const [running_ms, observed_ms] = measure(run, hour_ms, hour_ms + HOUR_MS);
      if (running_ms > 0) add({ id: `${hour_ms} ${namespace}`, namespace, hour_ms, running_ms, observed_ms });
    }
  }
  for (const row of await load(db, "coverage", hours.keys())) add(row);
  await save(db, "coverage", hours.values(), ["running_ms", "observed_ms"]);
}
