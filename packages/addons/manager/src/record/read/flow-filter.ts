/** Translates a query to a condition on the table `flows`. `matchesQuery` applies the same filters to saved flows. */
import { pushAll } from "@bulrush/base";
import { type FlowQuery, ROUTINE_DROPS } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import type { NamespaceStarts } from "../naming/namespace-lifetimes.ts";
import type { Database } from "../storage/database.ts";
import { FOREVER_MS, SIDES } from "../storage/schema.ts";
import { endsWith, isOneOf } from "../storage/sql.ts";
import { withoutPredecessors } from "./hide-predecessors.ts";
import type { Period } from "./period.ts";

type Condition = RawBuilder<boolean>;

/**
 * Returns the condition that a flow may belong to an answer. Its counts have the last word on the period and the node:
 * a flow that was active before and after a period may have been idle during it.
 *
 * @param readable If set, only the flows that were recorded at the pods of these namespaces match.
 * @param starts The creation times of `readable`.
 */
export function flowCondition(
  db: Database,
  query: FlowQuery,
  period: Period,
  readable: ReadonlySet<string> | undefined,
  starts: NamespaceStarts,
): Condition {
  const { namespaces, workload, verdict, policy, node } = query;
  const conditions: Condition[] = [sql`flows.last_ms >= ${period.fromMs} AND flows.first_ms < ${period.toMs}`];
  if (readable) conditions.push(isOneOf(db, "flows.namespace", readable));
  pushAll(conditions, withoutPredecessors(starts));
  const atOneEnd: Condition[] = [];
  if (policy) atOneEnd.push(policyCondition(db, policy));
  if (node) atOneEnd.push(nodeCondition(node, period));
  if (query.bothEnds && atOneEnd.length > 0) conditions.push(sharesConnectionWith([...conditions, ...atOneEnd]));
  else pushAll(conditions, atOneEnd);
  if (namespaces) conditions.push(anyOf(SIDES.map((side) => isOneOf(db, `${side}_namespace`, namespaces))));
  if (workload) conditions.push(workloadCondition(workload));
  if (verdict) conditions.push(verdictCondition(verdict, Boolean(policy)));
  return allOf(conditions);
}

/** Matches the flows that `connectionsOf` groups with a flow that meets the conditions. */
function sharesConnectionWith(conditions: readonly Condition[]): Condition {
  const connection = sql`coalesce(source_namespace, ''), source_name, coalesce(destination_namespace, ''),
    destination_name, protocol, coalesce(port, -1), coalesce(built_in_rule, '')`;
  return sql`(${connection}) IN (SELECT ${connection} FROM flows WHERE ${allOf(conditions)})`;
}

function allOf(conditions: readonly Condition[]): Condition {
  return sql`${sql.join(conditions, sql` AND `)}`;
}

function anyOf(conditions: readonly Condition[]): Condition {
  return sql`(${sql.join(conditions, sql` OR `)})`;
}

/** @param workload NAME, NAMESPACE/NAME, node:NAME, a network or a domain name. */
function workloadCondition(workload: string): Condition {
  const [, namespace, name] = /^([^/]*)\/(.*)$/.exec(workload) ?? [];
  const [, node] = /^node:(.*)$/.exec(workload) ?? [];
  const alternatives: Condition[] = [sql`domain = ${workload}`];
  for (const side of SIDES) {
    const column = (suffix: string): RawBuilder<unknown> => sql.ref(`${side}_${suffix}`);
    alternatives.push(sql`${column("name")} = ${workload}`);
    if (name !== undefined)
      alternatives.push(sql`${column("namespace")} = ${namespace} AND ${column("name")} = ${name}`);
    if (node !== undefined) alternatives.push(sql`${column("kind")} = 'node' AND ${column("name")} = ${node}`);
  }
  return anyOf(alternatives);
}

/** Routine drops count as denials only if the query names them as its policy. */
function verdictCondition(verdict: NonNullable<FlowQuery["verdict"]>, hasPolicy: boolean): Condition {
  switch (verdict) {
    case "allow":
      return sql`verdict = 'allow'`;
    case "deny":
      if (hasPolicy) return sql`verdict = 'deny'`;
      return sql`verdict = 'deny' AND coalesce(built_in_rule, '') NOT IN (${sql.join(ROUTINE_DROPS)})`;
    case "staged-allow":
      return sql`verdict = 'deny' AND staged_verdict = 'allow'`;
    case "staged-deny":
      return sql`verdict = 'allow' AND staged_verdict = 'deny'`;
    case "log":
      return sql`logged_by IS NOT NULL`;
  }
}

/** @param policy A policy's ID, or any end of it that follows a slash. */
function policyCondition(db: Database, policy: string): Condition {
  const names = (column: string): Condition =>
    anyOf([sql`${sql.ref(column)} = ${policy}`, endsWith(db, column, `/${policy}`)]);
  return anyOf([
    ...["flows.policy", "staged_policy", "logged_by"].map(names),
    sql`built_in_rule = ${policy}`,
    sql`flows.id IN (SELECT flow_id FROM isolating_policies WHERE ${names("isolating_policies.policy")})`,
  ]);
}

function nodeCondition(node: string, { fromMs, toMs }: Period): Condition {
  const nodeId = sql`(SELECT id FROM nodes WHERE name = ${node})`;
  if (toMs === FOREVER_MS) return sql`flows.node_id = ${nodeId}`;
  return sql`flows.id IN (
    SELECT flow_id FROM flow_counts WHERE node_id = ${nodeId} AND last_ms >= ${fromMs} AND first_ms < ${toMs})`;
}
