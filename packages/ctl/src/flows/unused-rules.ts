/** Finds the rules that no recorded flow matches. It replays the flows, because edits shift the recorded rule numbers. */
import { Replayer, withKnownDomains } from "@bulrush/analysis/replay";
import type { SourcedResource } from "@bulrush/convert";
import type { Update } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { labelVariants, localEnd, type RecordedFlow, whyIncomplete } from "@bulrush/proto/flows";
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
  const certain = new Set<string>();
  const possible = new Set<string>();
  const unevaluated: RecordedFlow[] = [];
  for (const flow of withKnownDomains(record.flows).flatMap(labelVariants)) {
    const { matches, verdict } = replayer.replay(flow);
    if (verdict === "unknown" && matches.length === 0) unevaluated.push(flow);
    for (const match of matches) (match.isCertain ? certain : possible).add(ruleKey(match.policy, match));
  }
  const partial = record.gaps.find(({ kind }) => kind === "partial");
  const recordDoubt = doubtsOf(record, minCoverage);
  return policies.flatMap(([policy, manifest]) => {
    const { namespace } = manifest.resource.metadata;
    const enforced = replayer.state.policies.get(policy)?.policy;
    const namespaceDoubt = recordDoubt(namespace);
    const doubt = (each: SourcedRule): string | undefined => {
      const rule = enforced?.[each.direction === "ingress" ? "inbound_rules" : "outbound_rules"][each.rule];
      if (rule === undefined) return "the policy is not enforced";
      if (enforced?.untracked) return "untracked traffic is not recorded";
      if ((manifest.resource.spec as { applyOnForward?: boolean } | undefined)?.applyOnForward)
        return "the record does not show at which host endpoints a flow was forwarded";
      if (each.direction === "egress" && hasPort(rule, 53) === true)
        return "pods may resolve names only when they start";
      const mayMatch = (flow: RecordedFlow): boolean =>
        flow.direction === each.direction &&
        (namespace === undefined || (localEnd(flow).namespace ?? namespace) === namespace) &&
        hasPort(rule, flow.port) !== false;
      if (possible.has(ruleKey(policy, each)) || unevaluated.some(mayMatch))
        return "a flow may match, but the record lacks its peer, source port or domain name";
      // The node may be blind to denied packets, which are all that such a rule may have matched.
      if (rule.action !== "allow" && partial !== undefined) return `the record is incomplete: ${partial.message}`;
      return namespaceDoubt;
    };
    // The rules of an invalid policy's fallback have no source.
    const written = Map.groupBy(sourcedRules(manifest), ({ source }) => source?.field.replace(/\].*/, "]"));
    return [...written].flatMap(([field, rules]): RuleUsage | [] => {
      if (field === undefined) return [];
      const row = { policy, ...rules[0]?.source, field, action: rules[0]?.action ?? "" };
      if (rules.some((rule) => certain.has(ruleKey(policy, rule)))) return { ...row, status: "used" };
      const reason = rules.map(doubt).find((text) => text !== undefined);
      return reason === undefined ? { ...row, status: "unused" } : { ...row, status: "unknown", reason };
    });
  });
}

function ruleKey(policy: string, { direction, rule }: Pick<SourcedRule, "direction" | "rule">): string {
  return `${policy} ${direction} ${rule}`;
}

/** Returns a function that says why the record cannot prove the rules of a namespace, or global ones, unused. */
function doubtsOf(record: SavedRecord, minCoverage: number): (namespace: string | undefined) => string | undefined {
  const { flows, namespaces, fromMs, toMs, completeMs = toMs, recordStartMs = fromMs } = record;
  // Only the repeats of a connection are held, and a period that starts with the record has its first occurrence.
  const isTooRecent = fromMs > recordStartMs && completeMs < (fromMs + toMs) / 2;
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

/** Returns undefined if the rule is not limited to port numbers. */
function hasPort({ dst_ports, dst_named_port_ip_set_ids }: DataplaneRule, port = 0): boolean | undefined {
  if (!dst_ports?.length || dst_named_port_ip_set_ids?.length) return undefined;
  return dst_ports.some(({ first, last }) => first <= port && port <= last);
}
