/**
 * Converts the tables of release 0.1, whose rows were JSON. Each transaction moves a few rows, so the import needs
 * little free space, and continues where it stopped after a restart.
 *
 * That release kept one lifetime total for each flow. It becomes an undated total with the same first and last times.
 */
import { type FlowGap, type FlowPeer, MAX_REPEAT_DELAY_MS, type RecordedFlow } from "@bulrush/proto/flows";
import { sql } from "kysely";
import type { CompactPeer } from "../naming/label-sets.ts";
import { type Lease, saveLeases } from "../naming/leases.ts";
import { pendingRow } from "../naming/name-flows.ts";
import type { NodeFlows } from "../naming/namer.ts";
import { invalidNumberIn } from "../storage/flow-row.ts";
import { LEGACY_TABLES } from "../storage/migrations.ts";
import { flag, type GapRow, type HourlyCoverageRow, type LeaseRow, type FlowSide, SIDES } from "../storage/schema.ts";
import { insertRows, saveRows, selectRows } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import { FlowEnds } from "./flow-ends.ts";
import { toGapRow } from "./gaps.ts";
import { NodeProgress } from "./node-progress.ts";
import { type FlowPart, splitByOutcome, storeParts } from "./store-flows.ts";

const ROWS_PER_STEP = 1000;

/** `traits` was the name for a label set. `earlier` has the end's other label sets, each with its last time. */
type LegacyPeer = FlowPeer & { traits?: string; identity?: string; earlier?: [traits: string, lastMs: number][] };
/** `answered` is only 0 or 1, and `open` is positive if a connection was found open. */
type LegacyFlow = RecordedFlow & Record<FlowSide, LegacyPeer> & { open: number };

interface LegacyRow {
  readonly id: string;
  readonly json: string;
}

const IMPORTERS: Record<(typeof LEGACY_TABLES)[number], (tx: DatabaseTransaction, rows: never[]) => Promise<void>> = {
  meta: importState,
  traits: importLabelSets,
  tenures: importLeases,
  ledgers: importNodes,
  coverage: importCoverage,
  waiting: importPendingReports,
  flows: importFlows,
};

/** Moves the next rows, and returns their number. It returns 0 once the import is complete. */
export async function importLegacyRows(tx: DatabaseTransaction): Promise<number> {
  const { db, state } = tx;
  if (!state.is_importing) return 0;
  for (const name of LEGACY_TABLES) {
    const table = sql.table(`legacy_${name}`);
    // Selecting a column that no index has takes the rows in their stored order, which frees whole pages.
    const { rows } = await sql<LegacyRow>`SELECT * FROM ${table} LIMIT ${sql.lit(ROWS_PER_STEP)}`.execute(db);
    if (rows.length === 0) continue;
    await sql`DELETE FROM ${table} WHERE id IN (${sql.join(rows.map(({ id }) => id))})`.execute(db);
    await IMPORTERS[name](tx, rows as never[]);
    return rows.length;
  }
  for (const name of LEGACY_TABLES) await db.schema.dropTable(`legacy_${name}`).execute();
  state.is_importing = 0;
  return 0;
}

async function importState({ db, state }: DatabaseTransaction, rows: LegacyRow[]): Promise<void> {
  const meta = JSON.parse((rows[0] as LegacyRow).json) as {
    createdMs: number;
    startMs?: number;
    firstWatchMs?: number;
    lostFromMs?: number;
    steadyMs: number;
    watches: [number, number][];
  };
  state.created_ms = meta.createdMs;
  state.start_ms = meta.startMs ?? null;
  state.first_watch_ms = meta.firstWatchMs ?? null;
  state.lost_from_ms = meta.lostFromMs ?? null;
  state.cleaned_ms = meta.steadyMs;
  const periods = meta.watches.map(([from_ms, to_ms]) => ({ from_ms, to_ms }));
  await insertRows(db, "watch_periods", periods);
}

function importLabelSets(
  { db }: DatabaseTransaction,
  rows: (LegacyRow & { namespace: string; seen_ms: number })[],
): Promise<void> {
  const labelSets = rows.map(({ id, namespace, seen_ms, json }) => {
    const { labels, serviceAccount, ports } = JSON.parse(json) as FlowPeer;
    return {
      id,
      namespace,
      // Only the pods' leases have the workload's name.
      workload: "",
      seen_ms,
      labels: labels === undefined ? null : JSON.stringify(labels),
      service_account: serviceAccount ?? null,
      named_ports: ports === undefined ? null : JSON.stringify(ports),
    };
  });
  return insertRows(db, "label_sets", labelSets);
}

interface LegacyLeaseRow extends LegacyRow {
  /** An address, a kind and a name with a space between them, or "" for an unseen lease. */
  readonly claim: string;
  readonly node: string;
  /** Set if the row counts as running time, from `run_ms`. */
  readonly namespace: string | null;
  readonly run_ms: number;
  readonly until_ms: number;
  readonly traits: string | null;
}

async function importLeases({ db }: DatabaseTransaction, rows: LegacyLeaseRow[]): Promise<void> {
  // Services were stored by address. The first snapshot finds them again.
  const leases = rows.map(convertLease).filter(({ kind }) => kind !== "service");
  await saveLeases(db, leases);
  const peers = leases.flatMap(({ details }) => details.versions ?? []).map(({ peer }) => peer);
  const names = peers.map(({ labelSetId = "", name }) => ({ id: labelSetId, workload: name }));
  if (names.length === 0) return;
  await sql`
    UPDATE label_sets SET workload = named.workload FROM (${selectRows(db, "label_sets", names)}) AS named
    WHERE label_sets.id = named.id`.execute(db);
}

function convertLease(row: LegacyLeaseRow): Lease {
  const { holder, versions, ...times } = JSON.parse(row.json) as {
    holder: Pick<LeaseRow, "kind" | "name"> &
      Pick<FlowPeer, "labels"> & {
        uidHash?: number;
        isMirror?: boolean;
        isTerminating?: boolean;
        isUnchecked?: boolean;
      };
    versions: { sinceMs: number; peer: LegacyPeer }[];
    fromMs: number;
    sureFromMs: number;
    sureUntilMs: number;
    doubtMs?: number;
    earlierMs?: number;
    laterMs?: number;
  };
  const [namespace = ""] = holder.name.split("/");
  const isAddress = row.claim !== "" && !row.claim.includes(" ");
  const podVersions = versions.map(({ sinceMs, peer }) => ({ sinceMs, peer: convertPeer(peer) }));
  return {
    id: row.id,
    kind: row.claim === "" ? "unseen" : holder.kind,
    name: holder.name,
    namespace: holder.kind === "node" ? "" : namespace,
    node: row.node,
    address: isAddress ? row.claim : null,
    uid_hash: holder.uidHash ?? null,
    is_mirror: flag(holder.isMirror),
    is_terminating: flag(holder.isTerminating),
    is_unchecked: flag(holder.isUnchecked),
    from_ms: times.fromMs,
    until_ms: row.until_ms,
    certain_from_ms: times.sureFromMs,
    certain_until_ms: times.sureUntilMs,
    missed_ms: times.doubtMs ?? null,
    previous_holder_ms: times.earlierMs ?? null,
    next_holder_ms: times.laterMs ?? null,
    running_from_ms: row.namespace === null ? null : row.run_ms,
    label_set_id: row.traits,
    details: holder.kind === "pod" ? { versions: podVersions } : { namespaceLabels: holder.labels },
  };
}

function convertPeer({ traits, identity, earlier: _earlier, ...peer }: LegacyPeer): CompactPeer {
  return { ...peer, ...(traits !== undefined && { labelSetId: traits }), ...(identity !== undefined && { identity }) };
}

/** A row whose ID is `/NAMESPACE` has only the gaps of the manager's own evictions. */
async function importNodes(tx: DatabaseTransaction, rows: LegacyRow[]): Promise<void> {
  const progress = await NodeProgress.load(tx, []);
  const gaps: GapRow[] = [];
  for (const { id, json } of rows) {
    const ledger = JSON.parse(json) as {
      fromMs: number;
      toMs: number;
      streams: unknown;
      gaps: (FlowGap & { lostMs: number })[];
    };
    const name = id.startsWith("/") ? "" : id;
    for (const gap of ledger.gaps) gaps.push({ ...toGapRow({ ...gap, node: name }), lost_ms: gap.lostMs });
    if (name === "") continue;
    const node = progress.add(name, ledger.fromMs);
    node.uploaded_ms = ledger.toMs;
    node.complete_ms = Math.max(ledger.fromMs, ledger.toMs - MAX_REPEAT_DELAY_MS);
    node.streams = JSON.stringify(ledger.streams);
  }
  await progress.save();
  await insertRows(tx.db, "gaps", gaps);
}

function importCoverage({ db }: DatabaseTransaction, rows: HourlyCoverageRow[]): Promise<void> {
  const hours = rows.map(({ namespace, hour_ms, running_ms, observed_ms }) => ({
    namespace,
    hour_ms,
    running_ms: Math.round(running_ms),
    observed_ms: Math.round(observed_ms),
  }));
  return insertRows(db, "hourly_coverage", hours);
}

function importPendingReports({ db, nowMs }: DatabaseTransaction, rows: LegacyRow[]): Promise<void> {
  const reports = rows.flatMap(({ json }) => {
    const report = JSON.parse(json) as NodeFlows;
    const flows = report.flows.filter((flow) => invalidNumberIn(flow) === undefined);
    return flows.length === 0 ? [] : pendingRow(report, flows, nowMs);
  });
  return insertRows(db, "pending_reports", reports);
}

async function importFlows(tx: DatabaseTransaction, rows: LegacyRow[]): Promise<void> {
  const originals = new Map<FlowPart, LegacyFlow>();
  for (const { id, json } of rows) {
    const original = JSON.parse(json) as LegacyFlow;
    // Release 0.1 stored any number that a node sent. No real connection has one that does not fit its column.
    if (invalidNumberIn(original) !== undefined) continue;
    const { open, ...fields } = original;
    const count = Math.max(original.count, open);
    const ends = { source: convertPeer(original.source), destination: convertPeer(original.destination) };
    const flow = { ...fields, ...ends, count, answered: original.answered * count };
    // The ID of a row for outside peers ends with their network.
    const [, ...networks] = id.split(" ");
    for (const part of splitByOutcome(flow, networks)) originals.set(part, original);
  }
  const stored = await storeParts(tx, [...originals.keys()]);

  const relabeled = stored.filter(({ part }) => SIDES.some((side) => originals.get(part)?.[side].earlier));
  const flowIds = relabeled.map(({ row }) => row.id);
  const ends = await FlowEnds.load(tx.db, flowIds);
  for (const { part, row } of relabeled)
    for (const side of SIDES)
      for (const [labelSetId, lastMs] of originals.get(part)?.[side].earlier ?? [])
        ends.add(row, side, { ...part.flow[side], labelSetId }, { firstMs: part.flow.firstMs, lastMs });
  await ends.save(tx.db);
  await saveRows(tx.db, "flows", new Set(relabeled.map(({ row }) => row)));
}
