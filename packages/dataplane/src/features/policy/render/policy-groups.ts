import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { memoize } from "@bulrush/base";
import type { Direction } from "@bulrush/model";
import type { ChainState, RuleState } from "@bulrush/nftables";
import type { PolicyID, TierInfo } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { chain, type Layer, layered, rule } from "./layer.ts";
import { policyChain, shortPolicyId } from "./names.ts";
import { jump, match, meta, RETURN, unmarked, verdict } from "./statements.ts";

/**
 * Number of policies that a policy group's chain evaluates between checks for a verdict. A packet that has a verdict
 * leaves the chain at the next check.
 */
export const RETURN_STRIDE = 5;

/**
 * Threshold for sharing nftables chains between policies with different selectors. If a tier has more policy groups
 * than this, consecutive ungrouped policies are merged into groups of about this many policies.
 */
const MERGE_LENGTH = 16;

/**
 * Consecutive policies of a tier. A group of two or more policies has its own chain, which all endpoints with that
 * group share.
 */
export type ChainGroup = readonly PolicyID[];

/**
 * Splits a tier's ordered policies into runs with equal selectors. An unknown selector equals no other. If that leaves
 * many groups, policies with different selectors are grouped too.
 */
export function groupPolicies(
  policies: readonly PolicyID[],
  selectorOf: (id: PolicyID) => string | undefined,
): ChainGroup[] {
  const groups: PolicyID[][] = [];
  let previousSelector: string | undefined;
  for (const id of policies) {
    const selector = selectorOf(id);
    const last = groups.at(-1);
    if (last !== undefined && selector !== undefined && selector === previousSelector) last.push(id);
    else groups.push([id]);
    previousSelector = selector;
  }
  return groups.length > MERGE_LENGTH ? mergeSingles(groups) : groups;
}

/**
 * Merges consecutive policy groups that each contain a single policy. A hash of the policy's name decides where a group
 * ends, so endpoints with similar policies share most groups, and adding a policy rewrites few rules.
 */
function mergeSingles(groups: readonly ChainGroup[]): ChainGroup[] {
  const merged: ChainGroup[] = [];
  let open: PolicyID[] | undefined;
  for (const group of groups) {
    const [id] = group;
    if (id === undefined || group.length > 1) {
      merged.push(group);
      open = undefined;
      continue;
    }
    if (open === undefined) merged.push((open = []));
    open.push(id);
    if (endsChain(id.name, open.length)) open = undefined;
  }
  return merged;
}

/** Returns whether a shared chain ends after the policy or tier `name`, which is its entry number `length`. */
function endsChain(name: string, length: number): boolean {
  return crc32(name) % MERGE_LENGTH === 0 || length === 2 * MERGE_LENGTH;
}

/**
 * Returns the chain name of a policy group, without a prefix such as "filter-". A group with one policy uses that
 * policy's chain. Otherwise, the name contains a hash of the policy IDs.
 */
export function groupChain(direction: Direction, group: ChainGroup): string {
  const [only, second] = group;
  if (only !== undefined && second === undefined) return policyChain(direction, only);
  return `${direction === "ingress" ? "cali-gi-" : "cali-go-"}${digestOf(group.map(shortPolicyId).join("\n"))}`;
}

/** Many endpoints share a group, and each of them needs its name in every direction and IP family. */
const digestOf = memoize(4096, (ids: string) => hash("sha3-224", `${ids}\n`, "base64url"));

/**
 * Renders the chain that jumps to each policy of a policy group in order. Most policies leave a packet undecided, so
 * the rule that returns early for decided packets is added only after every fifth jump.
 *
 *     jump 1; if undecided, jump 2, 3, 4, 5; if decided, return
 *     jump 6; if undecided, jump 7, ...
 */
export function renderGroupChain(
  layer: Layer,
  direction: Direction,
  group: ChainGroup,
  { marks }: DataplaneConfig,
): ChainState {
  const decided = marks.accept + marks.pass;
  const rules: RuleState[] = [];
  for (const [i, id] of group.entries()) {
    const target = jump(layered(layer, policyChain(direction, id)));
    const isFirst = i % RETURN_STRIDE === 0;
    if (isFirst && i > 0)
      rules.push(rule(match(meta("mark"), "!=", { kind: "masked", mask: decided, value: 0 }), verdict(RETURN)));
    rules.push(isFirst ? rule(target) : rule(unmarked(decided), target));
  }
  return chain(layer, groupChain(direction, group), rules);
}

/** A tier with its policies for one direction, in groups. */
export interface GroupedTier {
  readonly name: string;
  readonly defaultAction: TierInfo["default_action"];
  /** The tier's policy groups. Never empty, because tiers without enforced policies are omitted. */
  readonly groups: readonly ChainGroup[];
}

/** An endpoint with up to this many tiers has their rules in its own chain, which saves each packet a jump. */
const MAX_INLINE_TIERS = 8;

/** Consecutive tiers. A run of two or more has its own chain, which all endpoints with that run share. */
export type TierRun = readonly GroupedTier[];

/**
 * Splits an endpoint's tiers into runs, so that the ruleset does not grow with the product of tiers and pods. As with
 * policies, a hash of the tier's name decides where a run ends. The raw and mangle layers have no chains for pods.
 */
export function tierRuns(layer: Layer, tiers: readonly GroupedTier[]): TierRun[] {
  if (layer === "raw" || layer === "mangle" || tiers.length <= MAX_INLINE_TIERS) return tiers.map((tier) => [tier]);
  const runs: GroupedTier[][] = [];
  let open: GroupedTier[] | undefined;
  for (const tier of tiers) {
    if (open === undefined) runs.push((open = []));
    open.push(tier);
    if (endsChain(tier.name, open.length)) open = undefined;
  }
  return runs;
}

/** Returns the chain name of a run of tiers, without a prefix such as "filter-". It has a hash of the chain's content. */
export function tierRunChain(direction: Direction, run: TierRun): string {
  const lines = run.map(({ name, defaultAction, groups }) =>
    [name, defaultAction, ...groups.map((group) => groupChain(direction, group))].join(" "),
  );
  return `${direction === "ingress" ? "cali-ri-" : "cali-ro-"}${digestOf(lines.join("\n"))}`;
}
