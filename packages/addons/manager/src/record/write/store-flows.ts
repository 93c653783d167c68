/**
 * Agents report connections by address, many times over. This module finds or creates the row of each named flow, which
 * all pods of the two workloads share, and adds the connections to it.
 */
import { addCount, getOrInsert, pushAll } from "@bulrush/base";
import { connectionKey, type FlowDecision, type FlowPeer, localEnd, SERIAL } from "@bulrush/proto/flows";
import { sql } from "kysely";
import { workloadHash } from "../naming/label-sets.ts";
import type { FlowTimes } from "../naming/lease-index.ts";
import type { NamedFlow, PodRangeTries } from "../naming/namer.ts";
import { isOfPredecessor, loadNamespaceStarts, namespacesOf, timesOf } from "../naming/namespace-lifetimes.ts";
import type { Database } from "../storage/database.ts";
import { digest } from "../storage/digest.ts";
import { farSide, isDenial, toFlowRow, toIsolatingPolicyRows } from "../storage/flow-row.ts";
import { type FlowRow, type IsolatingPolicyRow, type ConnectionOutcome, SIDES } from "../storage/schema.ts";
import { insertRows, loadRows, saveRows, selectRows } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import { budgetOf, type BudgetSpec, chargeBudgets, trimBudget } from "./budgets.ts";
import { addCounts, type FlowObservation } from "./counts.ts";
import { type EndSerials, FlowEnds } from "./flow-ends.ts";
import { storeGaps, toGapRow } from "./gaps.ts";
import { cancelAttempts } from "./late-answers.ts";
import { candidateNetworks, chooseNetwork, enclosingNetwork } from "./outside-peers.ts";

/** The limit of a named flow as JSON. Only a node that misbehaves exceeds it. */
const MAX_FLOW_BYTES = 32_768;

/** The connections of a reported flow that had one outcome. Each outcome has its own row. */
export interface FlowPart extends Pick<FlowRow, "outcome" | "connection_hash" | "variant_hash" | "size_bytes"> {
  readonly flow: NamedFlow;
  /** Negative for unanswered attempts that an earlier upload counted, and that have been answered since. */
  readonly count: number;
  /** For an outside peer, the networks by which it may be grouped, narrowest first. */
  readonly networks: readonly string[];
}

/** Where a part was stored. */
export interface StoredPart {
  readonly part: FlowPart;
  readonly row: FlowRow;
  readonly serials: EndSerials;
  /** Whether the part created the row. */
  readonly isNew: boolean;
}

/** Stores flows whose nodes are in the table `nodes`. */
export async function storeFlows(
  tx: DatabaseTransaction,
  flows: readonly NamedFlow[],
  ranges: PodRangeTries,
): Promise<StoredPart[]> {
  const parts = flows.flatMap((flow) => splitByOutcome(flow, outsideNetworksOf(flow, ranges)));
  const { fitting = [], oversized = [] } = Object.groupBy(parts, ({ size_bytes }) =>
    size_bytes > MAX_FLOW_BYTES ? "oversized" : "fitting",
  );
  const gaps = oversized.map(({ flow }) => {
    const scope = { node: flow.node, namespace: localEnd(flow).namespace ?? "" };
    const message = "A flow was too large to store";
    return toGapRow({ kind: "over-limit", ...scope, fromMs: flow.firstMs, toMs: flow.lastMs, message });
  });
  await storeGaps(tx.db, gaps);
  return storeParts(tx, fitting);
}

/** Returns a part for each outcome that a flow has. */
export function splitByOutcome(flow: NamedFlow, networks: readonly string[]): FlowPart[] {
  const { count, answered } = flow;
  const counts = flow.decision.verdict === "deny" ? { denied: count } : { answered, unanswered: count - answered };
  const shared = {
    flow,
    networks,
    connection_hash: connectionHash(flow),
    size_bytes: Buffer.byteLength(JSON.stringify(flow)),
  };
  const variant = variantKey(flow, networks.length > 0);
  return (Object.entries(counts) as [ConnectionOutcome, number][])
    .filter(([, number]) => (flow.isOngoing ? number > 0 : number !== 0))
    .map(([outcome, number]) => ({ ...shared, outcome, count: number, variant_hash: digest(outcome + variant) }));
}

/** Stores parts, and then evicts from the budgets that they have exceeded. */
export async function storeParts(tx: DatabaseTransaction, parts: readonly FlowPart[]): Promise<StoredPart[]> {
  if (parts.length === 0) return [];
  const { db } = tx;
  const nodes = await loadRows(db, "nodes", "name", new Set(parts.map(({ flow }) => flow.node)));
  const nodeIds = new Map(nodes.map(({ name, id }) => [name, id]));
  const placed = await findOrCreateRows(tx, parts);
  const existingIds = placed.filter(({ isNew }) => !isNew).map(({ row }) => row.id);
  const ends = await FlowEnds.load(db, existingIds);

  const stored: StoredPart[] = [];
  const observations: FlowObservation[] = [];
  const lateAnswers = new Map<FlowRow, number>();
  const charges = new Map<FlowRow, BudgetSpec>();
  const isolatingPolicies: IsolatingPolicyRow[] = [];
  for (const { part, row, isNew } of placed) {
    const { flow } = part;
    const nodeId = nodeIds.get(flow.node) ?? 0;
    if (isNew) {
      charges.set(row, budgetOf(row, flow.node));
      pushAll(isolatingPolicies, toIsolatingPolicyRows(row.id, flow));
    }
    stored.push({ part, row, isNew, serials: ends.addBoth(row, flow) });
    if (part.count < 0) {
      addCount(lateAnswers, row, -part.count);
      continue;
    }
    updateRow(row, flow, nodeId);
    observations.push(observationOf(part, row, nodeId));
  }

  const exceeded = await chargeBudgets(tx, charges);
  await saveRows(db, "flows", new Set(placed.map(({ row }) => row)));
  await ends.save(db);
  await insertRows(db, "isolating_policies", isolatingPolicies);
  await addCounts(tx, observations);
  await cancelAttempts(db, lateAnswers);
  for (const budget of exceeded) await trimBudget(tx, budget);
  return stored;
}

/** Returns the row of each part. New rows are not saved yet. */
async function findOrCreateRows(
  { db, state }: DatabaseTransaction,
  parts: readonly FlowPart[],
): Promise<Omit<StoredPart, "serials">[]> {
  const rowsByHash = new Map<string, Map<string, FlowRow>>();
  const rowsLike = (flow: FlowPart | FlowRow): Map<string, FlowRow> =>
    getOrInsert(rowsByHash, keyOf(flow), () => new Map());
  const rows = await loadRowsLike(db, parts);
  const separated = await separateNamespaces(db, parts, rows);
  const rekeyed = separated.filter((part, i) => part !== parts[i]);
  if (rekeyed.length > 0) pushAll(rows, await loadRowsLike(db, rekeyed));
  for (const row of rows) rowsLike(row).set(row.outside_network, row);
  return separated.map((part) => {
    const rowsByNetwork = rowsLike(part);
    const network = chooseNetwork(part.networks, rowsByNetwork);
    const existing = rowsByNetwork.get(network);
    if (existing !== undefined) return { part, row: existing, isNew: false };
    const { outcome, connection_hash, variant_hash, size_bytes } = part;
    const key = { id: state.next_id++, connection_hash, variant_hash, outside_network: network };
    const row = toFlowRow(part.flow, { ...key, outcome, size_bytes, node_id: 0 });
    rowsByNetwork.set(network, row);
    return { part, row, isNew: true };
  });
}

/**
 * Gives a part another key if its row, or an earlier part for that row, belongs to another namespace of the same name.
 * Creation times in every key would instead split all rows that are already stored.
 */
async function separateNamespaces(
  db: Database,
  parts: readonly FlowPart[],
  rows: readonly FlowRow[],
): Promise<FlowPart[]> {
  const starts = await loadNamespaceStarts(db, new Set(parts.flatMap(({ flow }) => namespacesOf(flow))), "created");
  const timesByKey = new Map<string, FlowTimes[]>();
  for (const row of rows) getOrInsert(timesByKey, keyOf(row), () => []).push(timesOf(row));
  return parts.map((part) => {
    const namespaces = namespacesOf(part.flow);
    const isSameLifetime = (times: FlowTimes): boolean =>
      namespaces.every((name) => isOfPredecessor(starts, name, times) === isOfPredecessor(starts, name, part.flow));
    if (getOrInsert(timesByKey, keyOf(part), () => [part.flow]).every(isSameLifetime)) return part;
    const lifetimes = namespaces.map((name) => [starts.get(name), isOfPredecessor(starts, name, part.flow)]);
    return { ...part, variant_hash: digest(part.variant_hash + JSON.stringify(lifetimes)) };
  });
}

function keyOf({ connection_hash, variant_hash }: FlowPart | FlowRow): string {
  return connection_hash + variant_hash;
}

async function loadRowsLike(db: Database, parts: readonly FlowPart[]): Promise<FlowRow[]> {
  const hashes = parts.map(({ connection_hash, variant_hash }) => ({ connection_hash, variant_hash }));
  const { rows } = await sql<FlowRow>`
    SELECT * FROM flows WHERE (connection_hash, variant_hash) IN (${selectRows(db, "flows", hashes)})`.execute(db);
  return rows;
}

/** Updates the columns that are not part of a flow's key, such as the generated name of a Job's latest run. */
function updateRow(row: FlowRow, flow: NamedFlow, nodeId: number): void {
  const isLatest = flow.lastMs >= row.last_ms;
  for (const side of SIDES) {
    const { kind, name } = flow[side];
    if (kind === "external") row[`${side}_name`] = enclosingNetwork(row[`${side}_name`], name);
    else if (isLatest) row[`${side}_name`] = name;
  }
  row.first_ms = Math.min(row.first_ms, flow.firstMs);
  if (!isLatest) return;
  row.last_ms = flow.lastMs;
  row.node_id = nodeId;
  row.service_address = flow.service?.address ?? null;
  row.domain_reason = flow.domainReason ?? null;
}

function observationOf({ flow, count }: FlowPart, row: FlowRow, nodeId: number): FlowObservation {
  const isOpen = flow.isOngoing === true;
  const { firstMs, lastMs } = flow;
  return { flowId: row.id, nodeId, count: isOpen ? 0 : count, isOpen, isDenial: isDenial(row), firstMs, lastMs };
}

function outsideNetworksOf(flow: NamedFlow, ranges: PodRangeTries): string[] {
  const far = flow[farSide(flow)];
  // The backends of a Service are few, and a draft needs their addresses.
  const isBackend = flow.direction === "egress" && flow.service !== undefined;
  return far.kind === "external" && !isBackend ? candidateNetworks(far.address, ranges) : [];
}

/** Leaves out the names that can differ within one row: those of nodes, of outside peers and of a Job's runs. */
function connectionHash({ direction, source, destination, protocol, port }: NamedFlow): string {
  const nameOf = ({ kind, namespace, name }: FlowPeer): string =>
    kind === "workload" ? `${namespace}/${name.replace(SERIAL, "")}` : kind;
  return digest(JSON.stringify([direction, nameOf(source), nameOf(destination), protocol, port]));
}

/** The decisions are part of the key, so that a later verdict or policy never rewrites an earlier one. */
function variantKey(flow: NamedFlow, isGroupedByNetwork: boolean): string {
  const far = farSide(flow);
  const keyed = isGroupedByNetwork ? { ...flow, [far]: { ...flow[far], name: "" } } : flow;
  const fieldsOf = (decision: FlowDecision | undefined): unknown =>
    decision && [decision.verdict, decision.tier, decision.policy, decision.rule, decision.by, decision.isolatedBy];
  const decisions = JSON.stringify([fieldsOf(flow.decision), fieldsOf(flow.staged), flow.loggedBy]);
  return connectionKey(keyed, workloadHash) + decisions;
}
