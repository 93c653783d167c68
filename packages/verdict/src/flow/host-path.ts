import { assert, pushAll } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { formatAddress } from "@bulrush/ip";
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import type { Decision, HostVerdict } from "./flow.ts";
import { findHostEndpoint, type HostEndpointMatch, wildcardEndpoint, type ResolvedEnd } from "./host-endpoints.ts";
import { type Direction, type PolicyLists, evaluatePolicies } from "./evaluate-policies.ts";
import type { MatchContext } from "./match-rule.ts";
import { type FailsafePorts, failsafeReason } from "./failsafe.ts";
import type { Packet, ResolvedFlow } from "./packet.ts";
import { evaluateWhatIfs } from "./what-if.ts";

export interface HostPath {
  readonly verdicts: readonly HostVerdict[];
  readonly notes: readonly string[];
  /**
   * The combined host endpoint verdict if staged policies were enforced. Absent if no staged policy affects the path.
   * It cannot be derived from `verdicts`, because a staged policy can change which stages are reached.
   */
  readonly staged?: Decision["verdict"];
}

/** The options from `ExplainDetails` that apply to host endpoints. */
interface HostOptions {
  readonly failsafe: FailsafePorts;
  readonly whatIf?: boolean;
  readonly replacedByStaged?: ReadonlySet<string>;
}

/**
 * Evaluates the host endpoints on the path of a flow. The packet's interface is not known offline, so
 * `findHostEndpoint` picks the likely endpoint, and a note reports an ambiguous choice.
 *
 * ```
 *                     source host                    destination host
 * host traffic:       untracked -> normal            untracked -> pre-dnat -> normal
 * workload traffic:   (workload egress) -> forward   untracked -> pre-dnat -> forward -> (workload ingress)
 * ```
 *
 * An allow in the untracked or pre-dnat stage skips the remaining host stages for that direction.
 *
 * A wildcard (`*`) host endpoint also covers workload interfaces. Traffic from a workload traverses its pre-dnat policy
 * and, if forwarded, its forward ingress policy. Traffic forwarded to a workload traverses its forward egress policy.
 * Traffic within one host traverses no other host endpoint.
 */
export function evaluateHosts(
  context: MatchContext & { readonly state: DataplaneState },
  { packet, source, destination }: ResolvedFlow,
  options: HostOptions,
): HostPath {
  const verdicts: HostVerdict[] = [];
  const notes: string[] = [];
  const from = hostOf(source);
  const to = hostOf(destination);
  const isLocal = from !== undefined && from === to;
  const enforced = { hasStaged: false, isDenied: false };
  const evaluateStages = (
    match: HostEndpointMatch,
    direction: Direction,
    stages: readonly HostVerdict["stage"][],
  ): void => {
    const results: HostVerdict[] = [];
    for (const stage of stages) {
      const verdict = evaluateStage(context, match, direction, stage, options);
      if (verdict !== undefined) results.push(verdict);
      // Stop at the first allow or deny, unless `whatIf` is set. In that case, evaluate the remaining stages too,
      // because enforcing a staged policy could let the packet reach them.
      if (options.whatIf !== true && verdict !== undefined && verdict.verdict !== "none") break;
    }
    const isEvaluated = results.length > 0;
    pushAll(
      verdicts,
      untilDecided(results, ({ verdict }) => verdict),
    );
    enforced.hasStaged ||= results.some(({ staged }) => staged !== undefined);
    const stagedDecision = untilDecided(results, stagedVerdict).at(-1);
    enforced.isDenied ||= stagedDecision !== undefined && stagedVerdict(stagedDecision) === "deny";
    if (isEvaluated && match.assumption !== undefined) notes.push(match.assumption);
  };
  const evaluateHostInterface = (host: string, end: ResolvedEnd, direction: Direction): void => {
    const match = findHostEndpoint(context.state, host, end);
    if (match !== undefined)
      evaluateStages(match, direction, stagesOf(direction, end.workload !== undefined, match.endpoint.name === "*"));
  };
  const evaluateWorkloadInterface = (
    host: string,
    direction: Direction,
    stages: readonly HostVerdict["stage"][],
  ): void => {
    const match = wildcardEndpoint(context.state, host);
    if (match !== undefined) evaluateStages(match, direction, stages);
  };
  if (isLocal) pushAll(notes, sameHostNotes(source, destination));
  if (from !== undefined && source.workload !== undefined)
    evaluateWorkloadInterface(
      from,
      "ingress",
      isLocal && destination.workload === undefined ? ["pre-dnat"] : ["pre-dnat", "forward"],
    );
  if (from !== undefined && !isLocal) evaluateHostInterface(from, source, "egress");
  if (to !== undefined && !isLocal) evaluateHostInterface(to, destination, "ingress");
  if (to !== undefined && destination.workload !== undefined && !(isLocal && source.workload === undefined))
    evaluateWorkloadInterface(to, "egress", ["forward"]);
  const isWorkloadToRemote = !isLocal && source.workload !== undefined && destination.workload === undefined;
  if (isWorkloadToRemote && to !== undefined && verdicts.length > 0)
    notes.push(
      `host endpoint policy on ${to} sees the source address after any SNAT; assuming ${addressText(packet)} is not translated`,
    );
  return { verdicts, notes, ...(enforced.hasStaged && { staged: enforced.isDenied ? "deny" : "allow" }) };
}

/** Returns the results of a host endpoint's policy stages, ending with the first that allows or denies the flow. */
function untilDecided(
  results: readonly HostVerdict[],
  verdictOf: (stage: HostVerdict) => HostVerdict["verdict"],
): readonly HostVerdict[] {
  const end = results.findIndex((stage) => verdictOf(stage) !== "none");
  return end < 0 ? results : results.slice(0, end + 1);
}

function stagedVerdict({ verdict, staged }: HostVerdict): HostVerdict["verdict"] {
  return staged?.verdict ?? verdict;
}

/** Returns the policy stages that a packet traverses. Forwarded packets traverse the raw table only on ingress. */
function stagesOf(direction: Direction, isForwarded: boolean, isWildcard: boolean): readonly HostVerdict["stage"][] {
  if (isForwarded && direction === "egress") return ["forward"];
  const last = isForwarded ? "forward" : "normal";
  // doNotTrack policy does not apply to a wildcard endpoint, because it would also match workload traffic.
  const untracked = isWildcard ? [] : (["untracked"] as const);
  return direction === "ingress" ? [...untracked, "pre-dnat", last] : [...untracked, last];
}

function addressText(packet: Packet): string {
  return packet.source === undefined ? "the source" : formatAddress(packet.source);
}

function hostOf(end: ResolvedEnd): string | undefined {
  return end.workload?.id.hostname ?? end.host?.name;
}

function sameHostNotes(source: ResolvedEnd, destination: ResolvedEnd): string[] {
  if (source.workload !== undefined && destination.workload === undefined)
    return [
      `for traffic from a workload to its host, DefaultEndpointToHostAction (default: Drop) applies after the workload's egress policy`,
    ];
  return [];
}

/**
 * Evaluates one stage of a host endpoint's policy, such as pre-DNAT. Returns undefined if the stage has no policies.
 * The "normal" stage always has a verdict, even without policies.
 */
export function evaluateStage(
  context: MatchContext,
  { id, endpoint }: HostEndpointMatch,
  direction: Direction,
  stage: HostVerdict["stage"],
  { failsafe, whatIf, replacedByStaged }: HostOptions,
): HostVerdict | undefined {
  const lists = listsOf(endpoint, direction, stage);
  const hasPolicy = lists.tiers.some((tier) => tier[`${direction}_policies`].length > 0);
  if (stage !== "normal" && !hasPolicy) return undefined;
  const base = { endpoint: id, direction, stage };
  const exemption = failsafeReason(context.packet, direction, stage, failsafe);
  if (exemption !== undefined) {
    const why = `${exemption}, so it is exempt from host endpoint policy`;
    // In the untracked and pre-dnat stages, a failsafe match skips only the current stage.
    const verdict = stage === "normal" ? "allow" : "none";
    const step = { tier: "", policy: "", rule: null, outcome: "ended", action: verdict, why } as const;
    return { ...base, verdict, tier: "", policy: "", rule: null, why, steps: [step] };
  }
  const result = evaluatePolicies(context, lists);
  return { ...base, ...result, ...(whatIf === true && evaluateWhatIfs(context, lists, result, replacedByStaged)) };
}

/** Returns the tiers and profiles of one stage of a host endpoint's policy. */
export function listsOf(
  endpoint: DataplaneHostEndpoint,
  direction: Direction,
  stage: HostVerdict["stage"],
): PolicyLists {
  switch (stage) {
    case "untracked":
      return { direction, tiers: endpoint.untracked_tiers, profiles: [], defaults: "none" };
    case "pre-dnat":
      assert(direction === "ingress", "preDNAT policy applies only to ingress");
      return { direction, tiers: endpoint.pre_dnat_tiers, profiles: [], defaults: "none" };
    case "normal":
      return { direction, tiers: endpoint.tiers, profiles: endpoint.profile_ids, defaults: "all" };
    case "forward":
      return { direction, tiers: endpoint.forward_tiers, profiles: [], defaults: "tiers" };
  }
}
