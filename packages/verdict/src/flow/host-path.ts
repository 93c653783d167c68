import { assert, pushAll } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { formatAddress } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import type { Decision, HostVerdict } from "./flow.ts";
import {
  findHostEndpoint,
  type HostEndpointMatch,
  hostWithAddress,
  loopbackEndpoint,
  wildcardEndpoint,
  type ResolvedEnd,
} from "./host-endpoints.ts";
import { type PolicyLists, evaluatePolicies } from "./evaluate-policies.ts";
import type { MatchContext, RuleContext } from "./match-rule.ts";
import { failsafeReason } from "./failsafe.ts";
import { type Hop, hopsOf, type NodeLookup } from "./hops.ts";
import { type ResolvedFlow, resolveFlow } from "./packet.ts";
import { type TunnelInputs, tunnelExemption } from "./tunnel-verdict.ts";
import { evaluateWhatIfs, type WhatIfDetails } from "./what-if.ts";

export interface HostPath {
  readonly verdicts: readonly HostVerdict[];
  readonly notes: readonly string[];
  /**
   * The combined host endpoint verdict if staged policies were enforced. Absent if no staged policy affects the path.
   * It cannot be derived from `verdicts`, because a staged policy can change which stages are reached.
   */
  readonly staged?: Decision["verdict"];
  /** Whether doNotTrack policy allows the packet on the node that would translate it. NAT needs connection tracking. */
  readonly isUntranslated?: boolean;
}

/** The stages of one host endpoint that a packet traverses in one direction. */
interface Traversal {
  readonly match: HostEndpointMatch | undefined;
  readonly direction: Direction;
  readonly stages: readonly HostVerdict["stage"][];
}

/** Evaluates only the host endpoints on the path of a flow. */
export function evaluateHosts(context: MatchContext, flow: ResolvedFlow, lookup: NodeLookup): HostPath {
  return evaluateHops(context, flow, hopsOf(context.state, flow, lookup), lookup, {});
}

/**
 * Evaluates the host endpoints of each hop. The packet's interface is not known offline, so `findHostEndpoint` picks
 * the likely endpoint, and a note reports an ambiguous choice. An allow or deny ends the stages of its direction.
 */
export function evaluateHops(
  context: MatchContext,
  flow: ResolvedFlow,
  hops: readonly Hop[],
  lookup: NodeLookup,
  options: WhatIfDetails,
): HostPath {
  const verdicts: HostVerdict[] = [];
  const notes = new Set<string>();
  const enforced = { hasStaged: false, isDenied: false };
  let isUntranslated = false;
  for (const hop of context.state.hostEndpoints.size === 0 ? [] : hops) {
    for (const { match, direction, stages } of traversalsOf(context.state, hop, flow)) {
      if (match === undefined) continue;
      const results: HostVerdict[] = [];
      for (const stage of stages) {
        const verdict = evaluateStage(context, hop, match, direction, stage, options);
        if (verdict !== undefined) results.push(verdict);
        // With `whatIf`, evaluate the remaining stages too, because a staged policy could let the packet reach them.
        if (options.whatIf !== true && verdict !== undefined && verdict.verdict !== "none") break;
      }
      // The stages after the deciding one matter only if staged policies are enforced.
      const deciding = results.findIndex(({ verdict }) => verdict !== "none");
      pushAll(verdicts, deciding < 0 ? results : results.slice(0, deciding + 1));
      const isUntracked = results[0]?.stage === "untracked" && results[0].verdict === "allow";
      isUntranslated ||= hop.translates && isUntracked && isBeforeDnat(hop, direction, "untracked");
      enforced.hasStaged ||= results.some(({ staged }) => staged !== undefined);
      const stagedVerdicts = results.map(({ verdict, staged }) => staged?.verdict ?? verdict);
      enforced.isDenied ||= stagedVerdicts.find((verdict) => verdict !== "none") === "deny";
      if (results.length > 0 && match.assumption !== undefined) notes.add(match.assumption);
    }
    if (hop.outer === undefined) continue;
    const outerFlow = resolveFlow(context.state, hop.outer);
    const outer = evaluateHops(context, outerFlow, hopsOf(context.state, outerFlow, lookup), lookup, options);
    for (const denial of outer.verdicts.filter(({ verdict }) => verdict === "deny"))
      verdicts.push({ ...denial, why: `for the outer packet of the tunnel: ${denial.why}` });
    enforced.hasStaged ||= outer.staged !== undefined;
    enforced.isDenied ||= outer.staged
      ? outer.staged === "deny"
      : outer.verdicts.some(({ verdict }) => verdict === "deny");
  }
  const first = hops[0];
  const last = hops.at(-1);
  const isMasqueraded = hops.some(({ masquerade }) => masquerade !== undefined);
  if (first?.from === "workload" && last?.to === "host" && first !== last && !isMasqueraded && verdicts.length > 0)
    notes.add(
      `host endpoint policy on ${last.node} sees the source address after any SNAT; assuming ${addressText(last)} is not translated`,
    );
  const staged = enforced.isDenied ? "deny" : "allow";
  return { verdicts, notes: [...notes], isUntranslated, ...(enforced.hasStaged && { staged }) };
}

/**
 * Returns the host endpoint stages of a hop in order. The wildcard (`*`) endpoint also covers tunnel devices
 * and, for preDNAT and applyOnForward policy, workload interfaces. It does not cover loopback.
 * ```
 * from network:  untracked ─> pre-dnat ─┬─> normal                        to host
 * from workload:              pre-dnat ─┴─> forward ingress ─> forward egress   to workload or network
 * from host:     untracked ─> normal egress                               to network, or through loopback to host
 * ```
 */
function traversalsOf(state: DataplaneState, hop: Hop, { source, destination }: ResolvedFlow): Traversal[] {
  const { node, from, to } = hop;
  const wildcard = wildcardEndpoint(state, node);
  const uplink = (end?: ResolvedEnd): HostEndpointMatch | undefined => findHostEndpoint(state, node, end);
  if (from !== "host") {
    const match = from !== "network" ? wildcard : uplink(to === "host" ? destination : undefined);
    if (to === "host" && from === "workload") return [{ match, direction: "ingress", stages: ["pre-dnat"] }];
    if (to === "host") return [{ match, direction: "ingress", stages: ["untracked", "pre-dnat", "normal"] }];
    return [
      { match, direction: "ingress", stages: ["untracked", "pre-dnat", "forward"] },
      { match: to === "network" ? uplink() : wildcard, direction: "egress", stages: ["forward"] },
    ];
  }
  // doNotTrack policy precedes DNAT, so it applies at the interface that leads to the original destination.
  const original = hop.arriving.destination;
  const isToSelf = original !== undefined && hostWithAddress(state, formatAddress(original))?.name === node;
  const match = uplink(source);
  const hasUntracked = hop.translates ? !isToSelf : to === "network";
  const untracked = hasUntracked ? (["untracked"] as const) : [];
  const loopback = loopbackEndpoint(state, node);
  // Before DNAT, a packet to one of the host's own node ports is routed through the loopback interface.
  const toOwnPort: Traversal[] =
    hop.translates && isToSelf ? [{ match: loopback, direction: "egress", stages: ["untracked"] }] : [];
  if (to === "network") return [...toOwnPort, { match, direction: "egress", stages: [...untracked, "normal"] }];
  const beforeDnat: Traversal = { match, direction: "egress", stages: untracked };
  if (to === "workload") return [...toOwnPort, beforeDnat];
  if (to === "tunnel") return [...toOwnPort, beforeDnat, { match: wildcard, direction: "egress", stages: ["normal"] }];
  return [
    beforeDnat,
    { match: loopback, direction: "egress", stages: hasUntracked ? ["normal"] : ["untracked", "normal"] },
    { match: loopback, direction: "ingress", stages: ["untracked", "pre-dnat", "normal"] },
  ];
}

/** Returns whether a stage of host endpoint policy sees the packet before the node translates its destination. */
export function isBeforeDnat({ from }: Hop, direction: Direction, stage: HostVerdict["stage"]): boolean {
  // A packet of the host itself is tracked and translated before it returns through the loopback interface.
  if (from === "host" && direction === "ingress") return false;
  return stage === "untracked" || stage === "pre-dnat";
}

function addressText({ packet }: Hop): string {
  return packet.source === undefined ? "the source" : formatAddress(packet.source);
}

/**
 * Evaluates one stage of a host endpoint's policy, such as pre-DNAT. Returns undefined if the stage has no policies.
 * The "normal" stage always has a verdict, even without policies.
 */
export function evaluateStage(
  flowContext: RuleContext & { readonly state: TunnelInputs },
  hop: Hop,
  { id, endpoint }: HostEndpointMatch,
  direction: Direction,
  stage: HostVerdict["stage"],
  { whatIf, replacedByStaged }: WhatIfDetails,
): HostVerdict | undefined {
  // doNotTrack policy does not apply to a wildcard endpoint, because it would also match workload traffic.
  if (stage === "untracked" && endpoint.name === "*") return undefined;
  const lists = listsOf(endpoint, direction, stage);
  const hasPolicy = lists.tiers.some((tier) => tier[`${direction}_policies`].length > 0);
  if (stage !== "normal" && !hasPolicy) return undefined;
  const base = { endpoint: id, direction, stage };
  const packet = isBeforeDnat(hop, direction, stage) ? hop.arriving : hop.packet;
  const context = { ...flowContext, packet, isHostPolicy: true };
  const exemption =
    (stage === "normal" ? tunnelExemption(context.state, hop, direction) : undefined) ??
    failsafeReason(context.packet, direction, stage, hop.settings);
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
