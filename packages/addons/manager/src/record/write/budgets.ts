/**
 * A scan can create millions of flows. With one limit for all, it would evict everyone's history, so each flow is
 * charged to a budget, and evicts only flows of that budget. A budget has the flows of one client namespace.
 *
 * Each budget also has an owner, which loses data first if it is the largest when the storage is full.
 */
import { getOrInsert, maxOf, minOf } from "@bulrush/base";
import { sql } from "kysely";
import type { Database } from "../storage/database.ts";
import type { BudgetRow, FlowRow, GapRow } from "../storage/schema.ts";
import { deleteRows, isCountOf, isOneOf, loadRows, saveRows } from "../storage/sql.ts";
import { recordStartMs, type DatabaseTransaction } from "../storage/transaction.ts";
import { storeGaps, toGapRow } from "./gaps.ts";

/** Stored flows in a budget of verified, answered flows. Beyond this number, some are evicted. */
const MAX_ANSWERED_FLOWS = 100_000;
/** Stored flows in a budget of unanswered, denied or unverified flows. Beyond this number, some are evicted. */
const MAX_OTHER_FLOWS = 2500;
/** An eviction makes room for this many more flows than are needed, which keeps evictions rare. */
const HEADROOM_FLOWS = 250;

export type BudgetSpec = Pick<BudgetRow, "name" | "owner" | "max_flows">;

/** Returns the budget of a flow that `node` recorded. */
export function budgetOf(flow: FlowRow, node: string): BudgetSpec {
  const { outcome, namespace, source_namespace: client } = flow;
  const budget = (owner: string, scope: string, isLarge = outcome === "answered"): BudgetSpec => ({
    name: `${owner}: ${outcome}, ${scope}`,
    owner,
    max_flows: isLarge ? MAX_ANSWERED_FLOWS : MAX_OTHER_FLOWS,
  });
  if (namespace === "") return budget(`node:${node}`, "host");
  if (flow.is_unverified) return budget(`node:${node}`, "unverified", false);
  if (client === null) return budget(namespace, `from ${flow.source_kind} clients`);
  // A node can invent the clients of its own pods, so these large budgets must not make the client the largest owner.
  if (outcome === "answered") return budget(namespace, `from namespace ${client}`);
  return budget(client, "from its pods");
}

/** Sets the `budget_id` of new flows, and charges them. Returns the budgets that now have too many flows. */
export async function chargeBudgets(
  { db, state }: DatabaseTransaction,
  charges: ReadonlyMap<FlowRow, BudgetSpec>,
): Promise<BudgetRow[]> {
  const names = Array.from(charges.values(), ({ name }) => name);
  const stored = await loadRows(db, "budgets", "name", names);
  const budgets = new Map(stored.map((budget) => [budget.name, budget]));
  for (const [flow, spec] of charges) {
    const budget = getOrInsert(budgets, spec.name, () => ({
      ...spec,
      id: state.next_id++,
      flow_count: 0,
      size_bytes: 0,
    }));
    budget.flow_count++;
    budget.size_bytes += flow.size_bytes;
    flow.budget_id = budget.id;
  }
  await saveRows(db, "budgets", budgets.values());
  return [...budgets.values()].filter(({ flow_count, max_flows }) => flow_count > max_flows);
}

/** Brings a budget back below its number of flows. */
export function trimBudget(tx: DatabaseTransaction, budget: BudgetRow): Promise<void> {
  const excess = budget.flow_count - budget.max_flows + HEADROOM_FLOWS;
  const message = "Too many different flows, as in a port scan or a flood; some were evicted";
  return evictFlows(tx, budget, { count: excess, message, isFlood: true });
}

interface Eviction {
  readonly count: number;
  readonly message: string;
  /** A flood from another namespace costs no coverage, or else a client could fail the checks of all its servers. */
  readonly isFlood: boolean;
}

/** Evicts flows of a budget, and records the gap. The clients with the most flows lose their oldest. */
export async function evictFlows(
  { db, state }: DatabaseTransaction,
  budget: BudgetRow,
  eviction: Eviction,
): Promise<void> {
  const { count, message, isFlood } = eviction;
  const victims = await db
    .selectFrom("flows")
    .select(["id", "namespace", "source_namespace", "outcome", "is_unverified", "first_ms", "last_ms"])
    .where("budget_id", "=", budget.id)
    .orderBy(sql`row_number() OVER (PARTITION BY namespace, source_name ORDER BY last_ms DESC)`, "desc")
    .orderBy("last_ms")
    .limit(count)
    .execute();
  const ids = victims.map(({ id }) => id);
  await deleteFlows(db, ids);
  // A node can put an unverified flow in any namespace, so that gap goes to the hosts.
  const byNamespace = Map.groupBy(victims, (flow) => (flow.is_unverified ? "" : flow.namespace));
  const gaps = Array.from(byNamespace, ([namespace, flows]): GapRow => {
    const firstMs = minOf(flows.map(({ first_ms }) => first_ms));
    const toMs = maxOf(flows.map(({ last_ms }) => last_ms));
    const isForeignFlood = isFlood && flows.some((flow) => (flow.source_namespace ?? namespace) !== namespace);
    const isLoss = namespace !== "" && !isForeignFlood && flows.some(({ outcome }) => outcome === "answered");
    // An evicted connection may have been a rare one, so no period that reaches back beyond it is complete.
    const fromMs = isLoss ? Math.min(firstMs, recordStartMs(state)) : firstMs;
    return toGapRow({ kind: "over-limit", node: "", namespace, fromMs, toMs, message }, isLoss);
  });
  await storeGaps(db, gaps);
}

/** Deletes flows from all tables, and refunds their budgets. */
export async function deleteFlows(db: Database, ids: readonly number[]): Promise<void> {
  if (ids.length === 0) return;
  await sql`
    UPDATE budgets SET flow_count = flow_count - refund.flows, size_bytes = size_bytes - refund.bytes
    FROM (
      SELECT budget_id, count(*) AS flows, sum(size_bytes) AS bytes FROM flows
      WHERE ${isOneOf(db, "id", ids)} GROUP BY budget_id
    ) AS refund
    WHERE budgets.id = refund.budget_id`.execute(db);
  await deleteRows(db, "flows", "id", ids);
  await db.deleteFrom("flow_counts").where(isCountOf(db, ids)).execute();
  for (const table of ["flow_ends", "isolating_policies", "denial_periods"] as const)
    await deleteRows(db, table, "flow_id", ids);
}
