/**
 * A policy that failed closed on this node is not enforced as written. Without its reason, a denial would look like a
 * missing rule, and the user would be told to add one that the policy already has.
 */
import { formatList, pluralize, printable } from "@bulrush/base";
import { type DataplaneState, labelMatcher, policyIdText, type Rejection } from "@bulrush/calc";
import { type Direction, type LabelMap, parseKey } from "@bulrush/model";
import type { TierInfo } from "@bulrush/proto";
import {
  endAddresses,
  type Flow,
  type FlowVerdict,
  type HostVerdict,
  policyName,
  type ResolvedEnd,
  resolveFlow,
  type SideVerdict,
} from "@bulrush/verdict";
import type { CalcDriver } from "../graph/calc-driver.ts";

/** Rejected policies whose reason one explanation gives. The others are counted. */
const MAX_REASONS = 5;

/** The reason why each rejected policy or profile failed closed, by its ID in evaluation steps. */
type Reasons = ReadonlyMap<string, string>;

/** Adds the reasons of the rejected policies that apply to a flow to its verdict, and removes advice that ignores them. */
export function withRejections(
  verdict: FlowVerdict,
  state: DataplaneState,
  flow: Flow,
  rejections: readonly Rejection[],
  { itemsAt }: Partial<CalcDriver["lookups"]>,
): FlowVerdict {
  if (rejections.length === 0) return verdict;
  const enforced = rejections.filter(({ kind }) => !kind.startsWith("Staged"));
  const reasons: Reasons = new Map(enforced.map((rejection) => [stepId(rejection), rejection.reason]));
  const applicable = new Set<string>();
  const restatePod = (side: SideVerdict, end: ResolvedEnd, direction: Direction): SideVerdict => {
    const listed = listedPolicies(end.workload?.endpoint.tiers ?? [], direction).filter((id) => reasons.has(id));
    if (listed.length === 0) return restate(side, [], reasons, applicable);
    const addresses = endAddresses(state, end);
    const address = addresses[4] ?? addresses[6];
    const items = (address && itemsAt?.(address, "endpoint")) ?? [];
    const labels = items.find(({ path }) => parseKey(path)?.type === "WorkloadEndpoint")?.labels;
    const unlisted = labels === undefined ? [] : policiesSelecting(labels, state, reasons);
    return restate(side, [...new Set([...listed, ...unlisted])], reasons, applicable);
  };
  const restateHost = (side: HostVerdict): HostVerdict => {
    const endpoint = state.hostEndpoints.get(side.endpoint);
    const tiers = endpoint?.[STAGE_TIERS[side.stage]] ?? [];
    const listed = listedPolicies(tiers, side.direction).filter((id) => reasons.has(id));
    return restate(side, listed, reasons, applicable);
  };
  const { source, destination } = resolveFlow(state, flow);
  const restated = {
    ...verdict,
    ...(verdict.egress && { egress: restatePod(verdict.egress, source, "egress") }),
    ...(verdict.ingress && { ingress: restatePod(verdict.ingress, destination, "ingress") }),
    ...(verdict.hosts && { hosts: verdict.hosts.map(restateHost) }),
  };
  if (applicable.size === 0) return verdict;
  return { ...restated, notes: [...reasonNotes([...applicable], reasons), ...(verdict.notes ?? [])] };
}

const STAGE_TIERS = {
  untracked: "untracked_tiers",
  "pre-dnat": "pre_dnat_tiers",
  normal: "tiers",
  forward: "forward_tiers",
} as const satisfies Record<HostVerdict["stage"], string>;

function stepId(id: Rejection): string {
  return id.kind === "Profile" ? `profile/${id.name}` : policyIdText(id);
}

function listedPolicies(tiers: readonly TierInfo[], direction: Direction): string[] {
  return tiers.flatMap((tier) => tier[`${direction}_policies`]).map(policyIdText);
}

/** Returns the rejected policies that select a pod. Its tiers list only as many of them as it takes to isolate it. */
function policiesSelecting(labels: LabelMap, state: DataplaneState, reasons: Reasons): string[] {
  const matches = labelMatcher([labels]);
  return [...reasons.keys()].filter((id) => {
    const selector = state.policies.get(id)?.policy.original_selector;
    return selector !== undefined && matches(selector)?.size === 1;
  });
}

/** Restates one side's verdict, given the rejected policies that select its endpoint. Adds them to `applicable`. */
function restate<Side extends SideVerdict | HostVerdict>(
  side: Side,
  selecting: readonly string[],
  reasons: Reasons,
  applicable: Set<string>,
): Side {
  const isDeciderRejected = reasons.has(side.policy);
  if (isDeciderRejected) applicable.add(side.policy);
  for (const id of selecting) applicable.add(id);
  const causes = isDeciderRejected ? [side.policy] : selecting;
  // A rule of another policy that denies the flow remains the cause.
  const isCause = causes.length > 0 && (isDeciderRejected || side.policy === "");
  if (side.verdict !== "deny" || !isCause) return side;
  const names = formatList(causes.map(policyName));
  const why = `${names} ${causes.length === 1 ? "is" : "are"} not enforced as written on this node, and nothing in effect allows this flow`;
  return { ...side, by: `${names} (failed closed)`, why, missingRule: undefined, next: undefined };
}

function reasonNotes(ids: readonly string[], reasons: Reasons): string[] {
  const notes = ids
    .slice(0, MAX_REASONS)
    .map((id) => printable(`${policyName(id)} failed closed on this node: ${reasons.get(id)}`));
  const others = ids.length - notes.length;
  return others === 0 ? notes : [...notes, `${pluralize(others, "other rejection")} also affected this flow's ends`];
}
