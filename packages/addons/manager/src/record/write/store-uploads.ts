/**
 * The path of an upload within its transaction:
 *
 * ```
 *  seen before? ──> tickets valid? ──> node's progress ─┬─ repeats ─────────────────────┬──> counts
 *       │ yes            │ no                           └─ flows ──> names ──> rows ────┘
 *       v                v                                             │         └──> new tickets
 *  acknowledge     store nothing                                       └──> pending
 * ```
 *
 * An upload with a stale ticket is refused whole. If a part were stored and the response lost, the retry would be
 * acknowledged as a duplicate, and the agent would never send the rest.
 */
import {
  endsOf,
  type FlowGap,
  type FlowUpload,
  type RecordedFlow,
  type UploadedFlow,
  type UploadReceipt,
} from "@bulrush/proto/flows";
import { loadExpander } from "../naming/label-sets.ts";
import { nameFlows, type NamingResult } from "../naming/name-flows.ts";
import type { ClusterKnowledge, NodeFlows } from "../naming/namer.ts";
import type { Database } from "../storage/database.ts";
import { SIDES } from "../storage/schema.ts";
import { isOneOf } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import { addCounts, advanceFlows, type FlowObservation } from "./counts.ts";
import { type EndUse, touchEnds } from "./flow-ends.ts";
import { NodeProgress } from "./node-progress.ts";
import { type StoredPart, storeFlows } from "./store-flows.ts";
import type { Ticket, Tickets } from "./tickets.ts";

/** An upload by the manager's clock. */
export type Upload = FlowUpload & Pick<NodeFlows, "isAuthenticated">;
export type Receipt = Omit<UploadReceipt, "clockOffsetMs">;

export interface StoredUploads {
  /** One for each upload. */
  readonly receipts: readonly Receipt[];
  /** For the exporters: the flows that got their names, with counts that are increments, and the new gaps. */
  readonly flows: readonly RecordedFlow[];
  readonly gaps: readonly FlowGap[];
}

interface StoreOptions {
  readonly cluster: ClusterKnowledge;
  readonly tickets: Tickets;
  /** An export needs every field of every flow, so no tickets are issued. */
  readonly isExported: boolean;
}

/** The repeats of a transaction, after their tickets have been checked. */
interface CheckedRepeats {
  /** The ticket of each repeat, or undefined if it is stale. */
  readonly tickets: ReadonlyMap<Upload, readonly (Ticket | undefined)[]>;
  readonly flowsWithSeveralLabelSets: ReadonlySet<number>;
}

export async function storeUploads(
  tx: DatabaseTransaction,
  uploads: readonly Upload[],
  options: StoreOptions,
): Promise<StoredUploads> {
  const { cluster, tickets, isExported } = options;
  const nodeNames = uploads.map(({ node }) => node);
  const progress = await NodeProgress.load(tx, nodeNames);
  const checked = await checkRepeats(tx.db, uploads, tickets);
  const staleRepeats = new Map<Upload, number[]>();
  const acceptedNodeIds = new Map<Upload, number>();
  for (const upload of uploads) {
    if (progress.has(upload)) continue;
    const own = checked.tickets.get(upload) ?? [];
    if (own.includes(undefined)) {
      const staleIndexes = [...own.keys()].filter((index) => own[index] === undefined);
      staleRepeats.set(upload, staleIndexes);
      continue;
    }
    const nodeId = progress.enter(upload);
    acceptedNodeIds.set(upload, nodeId);
  }
  await progress.save();
  await storeRepeats(tx, acceptedNodeIds, checked);

  const named = await nameFlows(tx, [...acceptedNodeIds.keys()], cluster);
  const namedFlows = named.map(({ flow }) => flow);
  const stored = await storeFlows(tx, namedFlows, cluster.ranges);
  const issued = isExported ? undefined : issueTickets(named, stored, tickets);
  const receipts = uploads.map((upload) => ({
    staleRepeats: staleRepeats.get(upload) ?? [],
    tickets: upload.flows.map((flow) => issued?.get(flow) ?? null),
  }));
  if (!isExported) return { receipts, flows: [], gaps: [] };
  return { receipts, flows: await exportedFlows(tx.db, named, stored), gaps: progress.gaps };
}

/** A ticket is also stale if its flow has been evicted. */
async function checkRepeats(db: Database, uploads: readonly Upload[], tickets: Tickets): Promise<CheckedRepeats> {
  const byUpload = new Map<Upload, (Ticket | undefined)[]>();
  const flowIds = new Set<number>();
  for (const upload of uploads) {
    const own = upload.repeats.map((repeat) => tickets.check(upload.node, repeat));
    byUpload.set(upload, own);
    for (const ticket of own) if (ticket !== undefined) flowIds.add(ticket.flowId);
  }
  const select = db.selectFrom("flows").select(["id", "has_several_label_sets"]);
  const flows = flowIds.size === 0 ? [] : await select.where(isOneOf(db, "id", flowIds)).execute();
  if (flows.length < flowIds.size) {
    const existingIds = new Set(flows.map(({ id }) => id));
    for (const [upload, own] of byUpload) {
      const rechecked = own.map((ticket) => (ticket && existingIds.has(ticket.flowId) ? ticket : undefined));
      byUpload.set(upload, rechecked);
    }
  }
  const withSeveral = flows.filter((flow) => flow.has_several_label_sets).map(({ id }) => id);
  return { tickets: byUpload, flowsWithSeveralLabelSets: new Set(withSeveral) };
}

async function storeRepeats(
  tx: DatabaseTransaction,
  nodeIds: ReadonlyMap<Upload, number>,
  checked: CheckedRepeats,
): Promise<void> {
  const observations: FlowObservation[] = [];
  const endUses: EndUse[] = [];
  for (const [upload, nodeId] of nodeIds) {
    const tickets = checked.tickets.get(upload) ?? [];
    for (const [index, [, count, firstMs, lastMs]] of upload.repeats.entries()) {
      const { flowId, serials, isOpen, isDenial } = tickets[index] as Ticket;
      observations.push({ flowId, nodeId, count: isOpen ? 0 : count, isOpen, isDenial, firstMs, lastMs });
      if (!checked.flowsWithSeveralLabelSets.has(flowId)) continue;
      for (const side of SIDES) endUses.push({ flow_id: flowId, side, serial: serials[side], last_ms: lastMs });
    }
  }
  if (observations.length === 0) return;
  await addCounts(tx, observations);
  await advanceFlows(tx.db, observations);
  await touchEnds(tx.db, endUses);
}

/** A ticket refers to one row, so a flow with both answered and unanswered connections gets none. */
function issueTickets(
  named: readonly NamingResult[],
  stored: readonly StoredPart[],
  tickets: Tickets,
): Map<UploadedFlow, string | undefined> {
  const partsByFlow = Map.groupBy(stored, ({ part }) => part.flow);
  const issued = new Map<UploadedFlow, string | undefined>();
  for (const { uploaded, flow, isSettled } of named) {
    const [only, another] = partsByFlow.get(flow) ?? [];
    if (isSettled && only !== undefined && another === undefined) issued.set(uploaded, tickets.issue(uploaded, only));
  }
  return issued;
}

async function exportedFlows(
  db: Database,
  named: readonly NamingResult[],
  stored: readonly StoredPart[],
): Promise<RecordedFlow[]> {
  if (named.length === 0) return [];
  const peers = named.flatMap(({ flow }) => endsOf(flow));
  const expand = await loadExpander(db, peers);
  const newFlows = new Set(stored.filter(({ isNew }) => isNew).map(({ part }) => part.flow));
  return named.map(({ flow }) => {
    const { isOngoing, ...fields } = flow;
    // An open connection of a known flow was exported when it began.
    const counts = isOngoing && !newFlows.has(flow) ? { count: 0, answered: 0 } : {};
    return { ...fields, ...counts, source: expand(flow.source), destination: expand(flow.destination) };
  });
}
