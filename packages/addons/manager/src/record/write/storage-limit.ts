/**
 * Bounds the record in bytes. A tenant can add flows, label sets and leases, so all three are charged to their owner,
 * which is a namespace or a node. When the record is full, the largest owner loses its oldest data. Evicting the oldest
 * data of all would let one tenant erase everyone's history, and a fixed share would evict while there is room.
 *
 * The owners' sizes are estimates. Whether a SQLite file is full is measured. A PostgreSQL table shows no deletion until
 * it is vacuumed, so the sum of the estimates stands in for its size.
 */
import { sql } from "kysely";
import { loadRunningLabelSets } from "../naming/leases.ts";
import type { Database } from "../storage/database.ts";
import { isOneOf, isPostgres } from "../storage/sql.ts";
import { recordStartMs, type DatabaseTransaction } from "../storage/transaction.ts";
import { evictFlows } from "./budgets.ts";
import { deleteLeases, HAS_ENDED } from "./clean-up.ts";
import { storeGaps, toGapRow } from "./gaps.ts";

const GIB = 1024 ** 3;
/** Each holds about two million flows that are active all the time. */
export const DEFAULT_LIMIT_BYTES = { sqlite: 10 * GIB, postgres: 40 * GIB } as const;
/** An eviction frees this share of the record beyond the excess, which keeps evictions rare. */
const SPARE_SHARE = 0.03;
/** Rows that one eviction step asks to delete. A larger excess takes several steps. */
const MAX_EVICTED_ROWS = 5000;
/** Sizes with their indexes. `buckets` is for all those of a flow that is always active. */
const ROW_BYTES = {
  sqlite: { buckets: 4100, lease: 400, labelSet: 150, serviceAddress: 100 },
  postgres: { buckets: 15_000, lease: 600, labelSet: 200, serviceAddress: 200 },
} as const;
const MESSAGE = "The record was full, and evicted the oldest data of the namespace that used the most";

/** The leases of running pods and nodes are small, and naming needs them. A Service's can be large, and adds only a name. */
const IS_EVICTABLE_LEASE = sql<boolean>`(${HAS_ENDED} OR kind = 'service' AND address IS NULL)`;

/** The number and estimated size of one owner's evictable rows in one table. */
interface Usage {
  readonly owner: string;
  readonly kind: "flows" | "leases" | "label_sets";
  readonly row_count: number;
  readonly bytes: number;
}

/**
 * Evicts once from the largest owner if the record is too large. Returns the owner, if it lost anything.
 *
 * @param measuredBytes The size of a SQLite record.
 */
export async function evictIfTooLarge(
  tx: DatabaseTransaction,
  limitBytes: number,
  measuredBytes: number | undefined,
): Promise<string | undefined> {
  const usages = withBuckets(await measureUsage(tx.db), measuredBytes);
  const excessBytes = (measuredBytes ?? totalBytes(usages)) - limitBytes;
  const byOwner = [...Map.groupBy(usages, ({ owner }) => owner).values()];
  const [ofLargestOwner = []] = byOwner.sort((a, b) => totalBytes(b) - totalBytes(a));
  const [largest] = ofLargestOwner.sort((a, b) => b.bytes - a.bytes);
  if (excessBytes <= 0 || largest === undefined) return undefined;

  const { owner, kind, row_count, bytes } = largest;
  // After losing a quarter, another owner may be the largest.
  const share = Math.min(1 / 4, (excessBytes + SPARE_SHARE * limitBytes) / bytes);
  const count = Math.min(Math.ceil(share * row_count), MAX_EVICTED_ROWS);
  if (kind === "flows") await evictFromLargestBudget(tx, owner, count);
  else await evictNames(tx, largest, count);
  return owner;
}

function totalBytes(usages: readonly Usage[]): number {
  return usages.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function measureUsage(db: Database): Promise<Usage[]> {
  const size = ROW_BYTES[isPostgres(db) ? "postgres" : "sqlite"];
  const { rows } = await sql<Usage>`
    SELECT owner, 'flows' AS kind, sum(flow_count) AS row_count, sum(size_bytes) AS bytes
    FROM budgets WHERE flow_count > 0 GROUP BY owner
    UNION ALL
    SELECT namespace, 'leases', count(*), sum(
      ${sql.lit(size.lease)} + octet_length(details) +
      ${sql.lit(size.serviceAddress)} * (SELECT count(*) FROM service_addresses WHERE lease_id = leases.id))
    FROM leases WHERE ${IS_EVICTABLE_LEASE} GROUP BY namespace
    UNION ALL
    SELECT namespace, 'label_sets', count(*), sum(
      ${sql.lit(size.labelSet)} + coalesce(octet_length(labels), 0) + coalesce(octet_length(named_ports), 0))
    FROM label_sets GROUP BY namespace`.execute(db);
  return rows;
}

/** Adds the flows' buckets, which are too many to count. In a measured file, they are the size that nothing else explains. */
function withBuckets(usages: readonly Usage[], measuredBytes: number | undefined): Usage[] {
  let bytesPerFlow: number = ROW_BYTES.postgres.buckets;
  if (measuredBytes !== undefined) {
    const flows = usages.reduce((sum, { kind, row_count }) => sum + (kind === "flows" ? row_count : 0), 0);
    const unexplainedBytes = Math.max(0, measuredBytes - totalBytes(usages));
    bytesPerFlow = Math.min(unexplainedBytes / flows, ROW_BYTES.sqlite.buckets);
  }
  return usages.map((usage) =>
    usage.kind === "flows" ? { ...usage, bytes: usage.bytes + usage.row_count * bytesPerFlow } : usage,
  );
}

async function evictFromLargestBudget(tx: DatabaseTransaction, owner: string, count: number): Promise<void> {
  const budget = await tx.db
    .selectFrom("budgets")
    .selectAll()
    .where("owner", "=", owner)
    .orderBy("size_bytes", "desc")
    .limit(1)
    .executeTakeFirstOrThrow();
  await evictFlows(tx, budget, { count, message: MESSAGE, isFlood: false });
}

/** Flows stay, but may lack a name or labels. A replay then calls them unknown, so the gap costs no coverage. */
async function evictNames(tx: DatabaseTransaction, { owner: namespace, kind }: Usage, count: number): Promise<void> {
  const { db, state, nowMs } = tx;
  if (kind === "leases") await deleteLeases(tx, sql`namespace = ${namespace} AND ${IS_EVICTABLE_LEASE}`, count);
  else await evictLabelSets(db, namespace, count);
  const gap = {
    kind: "storage",
    node: "",
    namespace,
    fromMs: recordStartMs(state),
    toMs: nowMs,
    message: MESSAGE,
  } as const;
  await storeGaps(db, [toGapRow(gap, false)]);
}

/** Evicts those of running pods last. */
async function evictLabelSets(db: Database, namespace: string, count: number): Promise<void> {
  const runningIds = (await loadRunningLabelSets(db, [namespace])).map(({ id }) => id);
  const oldest = db
    .selectFrom("label_sets")
    .select("id")
    .where("namespace", "=", namespace)
    .orderBy(isOneOf(db, "id", runningIds))
    .orderBy("seen_ms")
    .limit(count);
  await db.deleteFrom("label_sets").where("id", "in", oldest).execute();
}
