/** Converts between a flow and its columns. */
import { type FlowDecision, isOwnNode, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import { inCurrentNotation } from "@bulrush/verdict";
import { flag, type FlowRow, type IsolatingPolicyRow, type FlowSide } from "./schema.ts";

/** The columns that the writer decides, as opposed to those that describe the connections. */
type Bookkeeping = Pick<
  FlowRow,
  "id" | "connection_hash" | "variant_hash" | "outside_network" | "outcome" | "node_id" | "size_bytes"
>;

/** A flow without its ends and its totals, which come from other tables. */
type FlowDescription = Omit<RecordedFlow, FlowSide | "count" | "answered" | "firstMs" | "lastMs" | "node">;

/** Returns the row of a new flow, which has no budget yet. */
export function toFlowRow(flow: RecordedFlow, bookkeeping: Bookkeeping): FlowRow {
  const { source, destination, service, decision, staged } = flow;
  return {
    budget_id: 0,
    first_ms: flow.firstMs,
    last_ms: flow.lastMs,
    has_several_label_sets: 0,
    namespace: localEnd(flow).namespace ?? "",
    direction: flow.direction,
    source_kind: source.kind,
    source_namespace: source.namespace ?? null,
    source_name: source.name,
    destination_kind: destination.kind,
    destination_namespace: destination.namespace ?? null,
    destination_name: destination.name,
    is_own_node: flag(isOwnNode(flow, flow[farSide(flow)])),
    is_unverified: flag(flow.unverified),
    ip_version: flow.ipVersion,
    protocol: flow.protocol,
    port: flow.port ?? null,
    icmp_type: flow.icmp?.type ?? null,
    icmp_code: flow.icmp?.code ?? null,
    service_name: service?.name ?? null,
    service_address: service?.address ?? null,
    service_port: service?.port ?? null,
    domain: flow.domain ?? null,
    domain_reason: flow.domainReason ?? null,
    logged_by: flow.loggedBy ?? null,
    verdict: decision.verdict,
    tier: decision.tier,
    policy: decision.policy,
    rule_index: decision.rule,
    built_in_rule: decision.builtIn ?? null,
    cause: decision.by,
    staged_verdict: staged?.verdict ?? null,
    staged_tier: staged?.tier ?? null,
    staged_policy: staged?.policy ?? null,
    staged_rule_index: staged?.rule ?? null,
    staged_cause: staged?.by ?? null,
    ...bookkeeping,
  };
}

export function toIsolatingPolicyRows(flowId: number, { decision, staged }: RecordedFlow): IsolatingPolicyRow[] {
  const rowsOf = (policies: readonly string[], isStaged: boolean): IsolatingPolicyRow[] =>
    policies.map((policy, ordinal) => ({ flow_id: flowId, is_staged: flag(isStaged), ordinal, policy }));
  return [...rowsOf(decision.isolatedBy ?? [], false), ...rowsOf(staged?.isolatedBy ?? [], true)];
}

/** The inverse of {@link toFlowRow} and {@link toIsolatingPolicyRows}. */
export function fromFlowRow(row: FlowRow, isolating: readonly IsolatingPolicyRow[]): FlowDescription {
  const isolation = (isStaged: boolean): Pick<FlowDecision, "isolatedBy"> => {
    const rows = isolating
      .filter(({ is_staged }) => is_staged === flag(isStaged))
      .sort((a, b) => a.ordinal - b.ordinal);
    return rows.length === 0 ? {} : { isolatedBy: rows.map(({ policy }) => policy) };
  };
  return {
    direction: row.direction,
    ipVersion: row.ip_version,
    protocol: row.protocol,
    ...(row.port !== null && { port: row.port }),
    ...(row.icmp_type !== null && { icmp: { type: row.icmp_type, code: row.icmp_code ?? 0 } }),
    ...(row.service_address !== null && {
      service: {
        ...(row.service_name !== null && { name: row.service_name }),
        address: row.service_address,
        ...(row.service_port !== null && { port: row.service_port }),
      },
    }),
    ...(row.domain !== null && { domain: row.domain }),
    ...(row.domain_reason !== null && { domainReason: row.domain_reason }),
    decision: {
      verdict: row.verdict,
      tier: row.tier,
      policy: row.policy,
      rule: row.rule_index,
      by: inCurrentNotation(row.cause, row.direction),
      ...(row.built_in_rule !== null && { builtIn: row.built_in_rule }),
      ...isolation(false),
    },
    ...(row.staged_verdict !== null && {
      staged: {
        verdict: row.staged_verdict,
        tier: row.staged_tier ?? "",
        policy: row.staged_policy ?? "",
        rule: row.staged_rule_index,
        by: inCurrentNotation(row.staged_cause ?? "", row.direction),
        ...isolation(true),
      },
    }),
    ...(row.logged_by !== null && { loggedBy: row.logged_by }),
    ...(row.is_unverified === 1 && { unverified: true }),
  };
}

/** Returns the end that did not record a flow. */
export function farSide({ direction }: Pick<FlowRow, "direction">): FlowSide {
  return direction === "egress" ? "destination" : "source";
}

/** Returns whether a flow is denied, or staged to be. */
export function isDenial(row: Pick<FlowRow, "verdict" | "staged_verdict">): boolean {
  return row.verdict === "deny" || row.staged_verdict === "deny";
}

/** Returns the name of a field whose number is too large for its column, which would fail a whole transaction. */
export function invalidNumberIn(
  flow: Pick<RecordedFlow, "port" | "service" | "icmp" | "decision" | "staged">,
): string | undefined {
  const numbers = {
    port: flow.port,
    "service.port": flow.service?.port,
    "icmp.type": flow.icmp?.type,
    "icmp.code": flow.icmp?.code,
    "decision.rule": flow.decision.rule,
    "staged.rule": flow.staged?.rule,
  };
  return Object.entries(numbers).find(([, number]) => (number ?? 0) >= 2 ** 31)?.[0];
}
