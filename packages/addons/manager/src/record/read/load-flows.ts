/** Assembles flows from their rows in all tables, as of a period. */
import type { StringMap } from "@bulrush/model";
import { type FlowPeer, type RecordedFlow, stableLabels } from "@bulrush/proto/flows";
import { type CompactPeer, loadExpander } from "../naming/label-sets.ts";
import { loadRunningLabelSets } from "../naming/leases.ts";
import type { Database } from "../storage/database.ts";
import { farSide, fromFlowRow } from "../storage/flow-row.ts";
import { type EndRow, type FlowRow, type FlowSide, SIDES } from "../storage/schema.ts";
import { loadRows } from "../storage/sql.ts";
import type { Period } from "./period.ts";
import type { Totals } from "./sum-counts.ts";

/** For each end of a flow, a peer for each of its label sets, the latest first. */
export type Ends = Readonly<Record<FlowSide, readonly [CompactPeer, ...CompactPeer[]]>>;

export interface LoadedFlow {
  readonly row: FlowRow;
  readonly ends: Ends;
  readonly flow: RecordedFlow;
}

/** Returns the flows that have these totals, by ID. A flow that has just been evicted is missing. */
export async function loadFlows(
  db: Database,
  totals: readonly Totals[],
  period: Period,
): Promise<Map<number, LoadedFlow>> {
  const totalsById = new Map(totals.map((each) => [each.flow_id, each]));
  const rows = await loadRows(db, "flows", "id", totalsById.keys());
  const policyRows = await loadRows(db, "isolating_policies", "flow_id", totalsById.keys());
  const policiesById = Map.groupBy(policyRows, ({ flow_id }) => flow_id);
  const endsById = await loadEnds(db, rows, period);
  const describe = await loadDescriber(db, [...endsById.values()]);
  const loaded = new Map<number, LoadedFlow>();
  for (const row of rows) {
    const ends = endsById.get(row.id);
    const own = totalsById.get(row.id);
    if (ends === undefined || own === undefined) continue;
    const node = own.node ?? "";
    const flow: RecordedFlow = {
      ...fromFlowRow(row, policiesById.get(row.id) ?? []),
      source: onNode(describe(ends.source), "source", row, node),
      destination: onNode(describe(ends.destination), "destination", row, node),
      ...countsOf(own, row),
      firstMs: own.first_ms,
      lastMs: own.last_ms,
      node,
    };
    loaded.set(row.id, { row, ends, flow });
  }
  return loaded;
}

/** Returns the label sets that the flows' ends had in a period, by flow ID. */
export async function loadEnds(db: Database, flows: readonly FlowRow[], period: Period): Promise<Map<number, Ends>> {
  const ids = flows.map(({ id }) => id);
  const rows = await loadRows(db, "flow_ends", "flow_id", ids);
  const rowsById = Map.groupBy(rows, ({ flow_id }) => flow_id);
  const endsById = new Map<number, Ends>();
  for (const flow of flows) {
    const [source, destination] = SIDES.map((side) => {
      const ofSide = (rowsById.get(flow.id) ?? []).filter((row) => row.side === side);
      return usedIn(period, ofSide).map((row) => peerOf(flow, row));
    });
    if (source?.length && destination?.length) endsById.set(flow.id, { source, destination } as unknown as Ends);
  }
  return endsById;
}

/**
 * Returns the rows of one end that were used in a period, the latest first. If there are none, returns the oldest row.
 * Either it is the only row, whose times repeated flows do not update, or it is the nearest to a row that was dropped.
 */
function usedIn({ fromMs, toMs }: Period, rows: EndRow[]): EndRow[] {
  rows.sort((a, b) => b.last_ms - a.last_ms || a.serial - b.serial);
  const used = rows.filter(({ first_ms, last_ms }) => last_ms >= fromMs && first_ms < toMs);
  return used.length > 0 ? used : rows.slice(-1);
}

function peerOf(flow: FlowRow, end: EndRow): CompactPeer {
  const isSource = end.side === "source";
  const namespace = isSource ? flow.source_namespace : flow.destination_namespace;
  const peer: { -readonly [Field in keyof CompactPeer]: CompactPeer[Field] } = {
    kind: isSource ? flow.source_kind : flow.destination_kind,
    name: isSource ? flow.source_name : flow.destination_name,
    address: end.address,
  };
  if (namespace !== null) peer.namespace = namespace;
  if (end.pod !== null) peer.pod = end.pod;
  if (end.node !== null) peer.node = end.node;
  if (end.label_set_id !== null) peer.labelSetId = end.label_set_id;
  if (end.pod_details !== null) Object.assign(peer, JSON.parse(end.pod_details));
  return peer;
}

/** Returns a function that describes an end by its latest labels, and adds the others that a policy must still admit. */
async function loadDescriber(db: Database, ends: readonly Ends[]): Promise<(peers: Ends[FlowSide]) => FlowPeer> {
  const lists = ends.flatMap(({ source, destination }) => [source, destination]);
  const expand = await loadExpander(db, lists.flat());
  const namespaces = lists.flatMap(([, second]) => second?.namespace ?? []);
  const running = await loadRunningLabelSets(db, namespaces);
  const runningIds = new Set<string | undefined>(running.map(({ id }) => id));
  return ([first, ...others]) => {
    const latest = expand(first);
    if (others.length === 0) return latest;
    const roles = new Set([String(stableLabels(latest))]);
    const otherLabels: StringMap[] = [];
    for (const other of others) {
      const peer = expand(other);
      const role = String(stableLabels(peer));
      // Another role may return, but a version that no pod has any more is gone for good.
      const isNeeded = !roles.has(role) || runningIds.has(other.labelSetId);
      roles.add(role);
      if (isNeeded && peer.labels !== undefined) otherLabels.push(peer.labels);
    }
    return otherLabels.length > 0 ? { ...latest, otherLabels } : latest;
  };
}

/**
 * Places a peer on the node that recorded the flow, as a replay requires. A repeated flow names no pod, so the stored
 * pod may be a replica on another node.
 */
function onNode(peer: FlowPeer, side: FlowSide, row: FlowRow, node: string): FlowPeer {
  if (side === farSide(row)) return row.is_own_node ? { ...peer, name: node } : peer;
  if (peer.node === undefined || peer.node === node) return peer;
  const { pod: _, ...replica } = peer;
  return { ...replica, node };
}

function countsOf(
  totals: Totals,
  { outcome }: FlowRow,
): Pick<RecordedFlow, "count" | "answered" | "undated" | "isOpen"> {
  const withAnswers = (count: number): { count: number; answered: number } => ({
    count,
    answered: outcome === "answered" ? count : 0,
  });
  // An open connection proves one connection in the period, and so does either end of an undated total.
  const count = Math.max(totals.count, totals.is_open, totals.has_dated_connection);
  const undated = totals.count + totals.undated - count;
  return {
    ...withAnswers(count),
    ...(undated > 0 && { undated: withAnswers(undated) }),
    ...(totals.is_open === 1 && { isOpen: true }),
  };
}
