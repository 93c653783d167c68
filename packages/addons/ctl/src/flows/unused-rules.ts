/**
 * Finds the rules that no recorded flow matches. The record has rule numbers, but editing a policy shifts them, so the
 * flows are replayed instead. A user may delete an unused rule, so a rule that the record cannot judge is "unknown".
 */
import { Replayer, withKnownDomains } from "@bulrush/analysis/replay";
import type { SourcedResource } from "@bulrush/convert";
import type { Update } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { type FlowGap, labelVariants, localEnd, type RecordedFlow, whyIncomplete } from "@bulrush/proto/flows";
import { type RuleSource, type SourcedRule, sourcedRules } from "../flow/rule-source.ts";
import type { SavedRecord } from "./flow-file.ts";

/** A rule as it is written in a manifest. */
export interface RuleUsage extends RuleSource {
  readonly policy: string;
  readonly action: string;
  readonly status: "used" | "unused" | "unknown";
  /** Why the status is unknown. */
  readonly reason?: string;
}

/** Returns the usage of every rule of `policies`, which are keyed by ID and are part of the state `updates`. */
export function ruleUsage(
  policies: readonly (readonly [string, SourcedResource])[],
  updates: readonly Update[],
  record: SavedRecord,
  minCoverage: number,
): RuleUsage[] {
  const replayer = new Replayer({ updates });
  const matches = replayAll(replayer, record);
  const partialGap = record.gaps.find(({ kind }) => kind === "partial");
  const whyRecordIsInsufficient = recordCheck(record, minCoverage);
  return policies.flatMap(([policy, manifest]) => {
    const recordReason = whyRecordIsInsufficient(manifest.resource.metadata.namespace);
    const context = { policy, manifest, replayer, matches, partialGap };
    // One written rule can convert to several, whose fields start alike, such as "spec.ingress[1]".
    const byWrittenRule = Map.groupBy(sourcedRules(manifest), ({ source }) => source?.field.replace(/\].*/, "]"));
    return [...byWrittenRule].flatMap(([field, rules]): RuleUsage | [] => {
      // The rules of an invalid policy's fallback have no source.
      if (field === undefined) return [];
      const row = { policy, ...rules[0]?.source, field, action: rules[0]?.action ?? "" };
      if (rules.some((rule) => matches.certain.has(ruleKey(policy, rule)))) return { ...row, status: "used" };
      const reasons = rules.map((rule) => whyUnknown(rule, context) ?? recordReason);
      const reason = reasons.find((text) => text !== undefined);
      return reason === undefined ? { ...row, status: "unused" } : { ...row, status: "unknown", reason };
    });
  });
}

interface RuleMatches {
  /** The `ruleKey` of each rule that a flow matches. */
  readonly certain: ReadonlySet<string>;
  /** The `ruleKey` of each rule whose match depends on something that the record lacks. */
  readonly possible: ReadonlySet<string>;
  /** The flows for which the replay found neither a verdict nor a rule. */
  readonly unevaluated: readonly RecordedFlow[];
}

function replayAll(replayer: Replayer, record: SavedRecord): RuleMatches {
  const certain = new Set<string>();
  const possible = new Set<string>();
  const unevaluated: RecordedFlow[] = [];
  for (const flow of withKnownDomains(record.flows).flatMap(labelVariants)) {
    const { matches, verdict } = replayer.replay(flow);
    if (verdict === "unknown" && matches.length === 0) unevaluated.push(flow);
    for (const match of matches) {
      const keys = match.isCertain ? certain : possible;
      keys.add(ruleKey(match.policy, match));
    }
  }
  return { certain, possible, unevaluated };
}

interface PolicyContext {
  readonly policy: string;
  readonly manifest: SourcedResource;
  readonly replayer: Replayer;
  readonly matches: RuleMatches;
  /** Set if some node records only a part of its traffic. */
  readonly partialGap: FlowGap | undefined;
}

/** Returns why a rule may be in use although no flow is known to match it, or undefined. */
function whyUnknown(sourced: SourcedRule, context: PolicyContext): string | undefined {
  const { policy, manifest, replayer, matches, partialGap } = context;
  const enforced = replayer.state.policies.get(policy)?.policy;
  const rules = sourced.direction === "ingress" ? enforced?.inbound_rules : enforced?.outbound_rules;
  const rule = rules?.[sourced.rule];
  if (rule === undefined) return "the policy is not enforced";
  if (enforced?.untracked) return "untracked traffic is not recorded";
  const spec = manifest.resource.spec as { applyOnForward?: boolean } | undefined;
  if (spec?.applyOnForward) return "the record does not show at which host endpoints a flow was forwarded";
  if (sourced.direction === "egress" && hasPort(rule, 53) === true)
    return "pods may resolve names only when they start";

  const { namespace } = manifest.resource.metadata;
  const mayMatch = (flow: RecordedFlow): boolean =>
    flow.direction === sourced.direction && mayBeInNamespace(flow, namespace) && hasPort(rule, flow.port) !== false;
  if (matches.possible.has(ruleKey(policy, sourced)) || matches.unevaluated.some(mayMatch))
    return "a flow may match, but the record lacks its peer, source port or domain name";
  // The node may not record denied packets, which are all that such a rule may have matched.
  if (rule.action !== "allow" && partialGap !== undefined) return `the record is incomplete: ${partialGap.message}`;
  return undefined;
}

/** `namespace` is undefined for a global policy, which can apply to any flow. */
function mayBeInNamespace(flow: RecordedFlow, namespace: string | undefined): boolean {
  if (namespace === undefined) return true;
  const flowNamespace = localEnd(flow).namespace;
  return flowNamespace === undefined || flowNamespace === namespace;
}

function ruleKey(policy: string, { direction, rule }: Pick<SourcedRule, "direction" | "rule">): string {
  return `${policy} ${direction} ${rule}`;
}

/** Returns a function that says why the record cannot prove the rules of a namespace, or global ones, unused. */
function recordCheck(record: SavedRecord, minCoverage: number): (namespace: string | undefined) => string | undefined {
  const { flows, namespaces, fromMs, toMs, completeMs = toMs, recordStartMs = fromMs } = record;
  // Agents delay the reports of repeated connections. That is harmless if the period starts with the record, because it
  // then includes each connection's first report.
  const midpointMs = (fromMs + toMs) / 2;
  const isTooRecent = fromMs > recordStartMs && completeMs < midpointMs;
  const observed = new Set(flows.map((flow) => localEnd(flow).namespace));
  const isPartial = flows.some(({ source, destination }) => source.kind === "hidden" || destination.kind === "hidden");
  return (namespace) => {
    const [reason] = whyIncomplete(record, namespace === undefined ? undefined : [namespace], minCoverage);
    if (reason !== undefined) return reason;
    if (isTooRecent) return "the agents still hold connections of most of this period; select a longer one";
    if (namespaces?.includes(namespace ?? "") === false) return "the record was saved for other namespaces";
    if (flows.length === 0) return "the record has no flows";
    if (namespace === undefined) return isPartial ? "you may not read the flows of all namespaces" : undefined;
    return observed.has(namespace) ? undefined : "the namespace has no flows that you may read";
  };
}

/** Returns whether a rule lists a destination port, or undefined if the rule is not limited to port numbers. */
function hasPort({ dst_ports, dst_named_port_ip_set_ids }: DataplaneRule, port = 0): boolean | undefined {
  if (!dst_ports?.length || dst_named_port_ip_set_ids?.length) return undefined;
  return dst_ports.some(({ first, last }) => first <= port && port <= last);
}
