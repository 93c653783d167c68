/**
 * Names the flows of a transaction. A flow whose names may still change goes to the table `pending_reports`, and is
 * tried again. Delaying the response instead would hold up all of the node's later flows.
 */
import { randomUUID } from "node:crypto";
import { minOf } from "@bulrush/base";
import { endsOf, type UploadedFlow } from "@bulrush/proto/flows";
import type { PendingReportRow } from "../storage/schema.ts";
import { deleteRows, insertRows, loadRows } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import {
  isOfNamedPod,
  isPossible,
  type LeaseIndex,
  loadLeaseIndex,
  podNameOf,
  type UploadedEnd,
} from "./lease-index.ts";
import { type Lease, saveLeases } from "./leases.ts";
import { type ClusterKnowledge, type NamedFlow, Namer, type NodeFlows, NAMING_WAIT_MS } from "./namer.ts";

/** The pause before pending flows are tried again, and how much of them one transaction tries. */
const RETRY = { afterMs: 1500, bytes: 4 * 1024 * 1024, reports: 500 } as const;

/** A flow whose names are final. */
export interface NamingResult {
  readonly uploaded: UploadedFlow;
  readonly flow: NamedFlow;
  /** Whether its repeats get the same names for as long as no lease changes. */
  readonly isSettled: boolean;
}

/** Names the flows of new reports, and the pending ones that are due. Returns those whose names are final. */
export async function nameFlows(
  tx: DatabaseTransaction,
  newReports: readonly NodeFlows[],
  cluster: ClusterKnowledge,
): Promise<NamingResult[]> {
  const reports = [...(await takeDueReports(tx)), ...newReports];
  const flows = reports.flatMap((report) => report.flows);
  if (flows.length === 0) return [];
  const leases = await loadLeaseIndex(tx.db, flows);
  await saveLeases(tx.db, applyEvidence(leases, reports));
  const namer = new Namer(leases, await findAwaitedLeases(tx, leases), cluster);
  const results: NamingResult[] = [];
  const pending: PendingReportRow[] = [];
  for (const report of reports) {
    const waiting: UploadedFlow[] = [];
    for (const uploaded of report.flows) {
      const flow = namer.name(uploaded, report);
      if (flow === "wait") waiting.push(uploaded);
      else if (!isEarlyAndUnknown(flow, cluster))
        results.push({ uploaded, flow, isSettled: namer.isSettled(uploaded, flow) });
    }
    if (waiting.length > 0) pending.push(pendingRow(report, waiting, tx.nowMs));
  }
  await insertRows(tx.db, "pending_reports", pending);
  return results;
}

/** Agents start before the manager. Their flows from before the record are kept only if both ends are known. */
function isEarlyAndUnknown(flow: NamedFlow, { firstWatchMs }: ClusterKnowledge): boolean {
  return flow.lastMs < firstWatchMs && !flow.unverified && endsOf(flow).some(({ kind }) => kind === "unknown");
}

/** A node knows which of its pods had an address while the manager did not watch. Returns the leases that changed. */
function applyEvidence(leases: LeaseIndex, reports: readonly NodeFlows[]): Set<Lease> {
  const changed = new Set<Lease>();
  for (const { node, flows } of reports)
    for (const flow of flows)
      for (const end of endsOf(flow).filter(podNameOf))
        for (const lease of leases.atAddress(end)) {
          if (lease.node !== node || !isUncertainAt(lease, flow)) continue;
          narrowLease(lease, end, flow);
          changed.add(lease);
        }
  return changed;
}

function isUncertainAt(lease: Lease, flow: UploadedFlow): boolean {
  const isKnown = flow.firstMs >= lease.certain_from_ms && flow.lastMs <= lease.certain_until_ms;
  return lease.missed_ms !== null && isPossible(lease, flow) && !isKnown;
}

function narrowLease(lease: Lease, end: UploadedEnd, { firstMs, lastMs }: UploadedFlow): void {
  if (isOfNamedPod(lease, end)) {
    lease.certain_from_ms = Math.max(lease.from_ms, Math.min(lease.certain_from_ms, firstMs));
    lease.certain_until_ms = Math.min(lease.until_ms, Math.max(lease.certain_until_ms, lastMs));
  } else if (firstMs < lease.certain_from_ms) {
    lease.previous_holder_ms = Math.max(lease.previous_holder_ms ?? 0, lastMs);
  } else {
    lease.next_holder_ms = Math.min(lease.next_holder_ms ?? Infinity, firstMs);
  }
}

/** Returns the leases that a recent outage left uncertain, and whose nodes have yet to upload that time. */
async function findAwaitedLeases({ db, nowMs }: DatabaseTransaction, leases: LeaseIndex): Promise<Set<Lease>> {
  const recent = leases.all.filter(({ missed_ms }) => (missed_ms ?? 0) > nowMs - NAMING_WAIT_MS.spool);
  const nodeNames = recent.map(({ node }) => node);
  const nodes = await loadRows(db, "nodes", "name", nodeNames);
  const uploadedMs = new Map(nodes.map(({ name, uploaded_ms }) => [name, uploaded_ms]));
  return new Set(recent.filter(({ node, missed_ms }) => (uploadedMs.get(node) ?? 0) < (missed_ms ?? 0)));
}

/** Returns the row for some flows of a report, which must wait for their names. */
export function pendingRow(source: NodeFlows, flows: readonly UploadedFlow[], nowMs: number): PendingReportRow {
  const { node, isAuthenticated, trustedResolvers } = source;
  const report = JSON.stringify({ node, isAuthenticated, trustedResolvers, flows } satisfies NodeFlows);
  const firstMs = minOf(flows.map((flow) => flow.firstMs));
  return {
    id: randomUUID(),
    node,
    first_ms: firstMs,
    due_ms: nowMs + RETRY.afterMs,
    size_bytes: report.length,
    report,
  };
}

/** Removes and returns the reports that are due. It takes more than a transaction can add, so the table stays small. */
async function takeDueReports({ db, nowMs }: DatabaseTransaction): Promise<NodeFlows[]> {
  const due = await db
    .selectFrom("pending_reports")
    .select(["id", "size_bytes"])
    .where("due_ms", "<=", nowMs)
    .orderBy("due_ms")
    .limit(RETRY.reports)
    .execute();
  const ids: string[] = [];
  let bytes = 0;
  for (const { id, size_bytes } of due) {
    if (bytes >= RETRY.bytes) break;
    ids.push(id);
    bytes += size_bytes;
  }
  const rows = await loadRows(db, "pending_reports", "id", ids);
  await deleteRows(db, "pending_reports", "id", ids);
  return rows.map(({ report }) => JSON.parse(report) as NodeFlows);
}
