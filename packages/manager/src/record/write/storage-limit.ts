/**
 * Bounds the record in bytes. A tenant can add flows, label sets and leases, so all three are charged to their owner,
 * which is a namespace or a node. When the record is full, or one owner has more than its share, the largest owner
 * loses its oldest data. Evicting the oldest data of all would let one tenant erase everyone's history.
 *
 * The owners' sizes are estimates. Whether a SQLite file is full is measured. A PostgreSQL table shows no deletion until
 * it is vacuumed, so the sum of the estimates stands in for its size.
 */
import { sql } from "kysely";
import type { Database } from "../storage/database.ts";
import { FOREVER_MS } from "../storage/schema.ts";
import { isPostgres } from "../storage/sql.ts";
import { recordStartMs, type Transaction } from "../storage/transaction.ts";
import { evictFlows } from "./budgets.ts";
import { deleteEndedLeases, HAS_ENDED } from "./clean-up.ts";
import { storeGaps, toGapRow } from "./gaps.ts";

const GIB = 1024 ** 3;
/** Each holds about two million flows that are active all the time. */
export const DEFAULT_LIMIT_BYTES = { sqlite: 10 * GIB, postgres: 40 * GIB } as const;
/** The share of the record that one owner may use. */
const OWNER_SHARE = 0.5;
/** The share of the record that one eviction frees at most. */
const EVICTION_SHARE = 0.01;
const MAX_EVICTED_ROWS = 5000;
/** Sizes with their indexes. A flow is charged for all the buckets that it can come to have. */
const ROW_BYTES = {
  sqlite: { buckets: 3500, lease: 400, labelSet: 150, serviceAddress: 100 },
  postgres: { buckets: 15_000, lease: 600, labelSet: 200, serviceAddress: 200 },
} as const;
const MESSAGE = "The namespace used the most of the record's storage, and its oldest data was evicted";

/** What one owner has in one table. That of running pods and existing Services cannot be evicted, and is left out. */
interface Usage {
  readonly owner: string;
  readonly kind: "flows" | "leases" | "label_sets";
  readonly row_count: number;
  readonly bytes: number;
}

/**
 * Evicts once from the largest owner, if the record or that owner is too large. Returns the owner, if it lost anything.
 *
 * @param usedBytes The measured size of the record, if there is one.
 */
export async function evictIfTooLarge(
  tx: Transaction,
  limitBytes: number,
  usedBytes: number | undefined,
): Promise<string | undefined> {
  const usages = await measureUsage(tx.db);
  const byOwner = [...Map.groupBy(usages, ({ owner }) => owner).values()];
  const [ofLargestOwner = []] = byOwner.sort((a, b) => totalBytes(b) - totalBytes(a));
  const [largest] = ofLargestOwner.sort((a, b) => b.bytes - a.bytes);
  const isFull = (usedBytes ?? totalBytes(usages)) > limitBytes;
  const exceedsShare = totalBytes(ofLargestOwner) > OWNER_SHARE * limitBytes;
  if (largest === undefined || (!isFull && !exceedsShare)) return undefined;

  const { owner, kind, row_count, bytes } = largest;
  // After losing a quarter, another owner may be the largest.
  const share = Math.min(1 / 4, (EVICTION_SHARE * limitBytes) / bytes);
  const count = Math.min(Math.ceil(share * row_count), MAX_EVICTED_ROWS);
  if (kind === "flows") await evictFromLargestBudget(tx, owner, count);
  else if (kind === "label_sets") await evictLabelSets(tx, owner, count);
  else await deleteEndedLeases(tx, sql`namespace = ${owner}`, count);
  return owner;
}

function totalBytes(usages: readonly Usage[]): number {
  return usages.reduce((sum, { bytes }) => sum + bytes, 0);
}

const FORMER_LABEL_SET_IDS = sql<string>`(
  SELECT id FROM label_sets EXCEPT SELECT label_set_id FROM leases WHERE until_ms = ${sql.lit(FOREVER_MS)})`;

async function measureUsage(db: Database): Promise<Usage[]> {
  const size = ROW_BYTES[isPostgres(db) ? "postgres" : "sqlite"];
  const { rows } = await sql<Usage>`
    SELECT owner, 'flows' AS kind, sum(flow_count) AS row_count,
      sum(size_bytes) + sum(flow_count) * ${sql.lit(size.buckets)} AS bytes
    FROM budgets WHERE flow_count > 0 GROUP BY owner
    UNION ALL
    SELECT namespace, 'leases', count(*), sum(
      ${sql.lit(size.lease)} + octet_length(details) +
      ${sql.lit(size.serviceAddress)} * (SELECT count(*) FROM service_addresses WHERE lease_id = leases.id))
    FROM leases WHERE ${HAS_ENDED} GROUP BY namespace
    UNION ALL
    SELECT namespace, 'label_sets', count(*), sum(
      ${sql.lit(size.labelSet)} + coalesce(octet_length(labels), 0) + coalesce(octet_length(named_ports), 0))
    FROM label_sets WHERE id IN ${FORMER_LABEL_SET_IDS} GROUP BY namespace`.execute(db);
  return rows;
}

async function evictFromLargestBudget(tx: Transaction, owner: string, count: number): Promise<void> {
  const budget = await tx.db
    .selectFrom("budgets")
    .selectAll()
    .where("owner", "=", owner)
    .orderBy("size_bytes", "desc")
    .limit(1)
    .executeTakeFirstOrThrow();
  await evictFlows(tx, budget, count, MESSAGE);
}

/** Flows that refer to these sets stay, without labels. A replay then calls them unknown, so no coverage is lost. */
async function evictLabelSets({ db, state, nowMs }: Transaction, namespace: string, count: number): Promise<void> {
  const oldest = db
    .selectFrom("label_sets")
    .select("id")
    .where("namespace", "=", namespace)
    .where(sql<boolean>`id IN ${FORMER_LABEL_SET_IDS}`)
    .orderBy("seen_ms")
    .limit(count);
  await db.deleteFrom("label_sets").where("id", "in", oldest).execute();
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
