import { compareStrings } from "@bulrush/base";
import { compareOrders } from "@bulrush/calc";
import { type Direction, KIND_BY_KEY, objectName } from "@bulrush/model";
import type { LintContext } from "../context.ts";
import { actionOf, activeRules, DIRECTIONS, isUnconditional, type KnownPolicy } from "../policy-view.ts";
import { type LintInventory, selectEndpoints } from "../inventory.ts";
import type { Warning } from "../warning.ts";

/** Warns about policies that are never evaluated because an earlier policy in the tier matches all traffic. */
export function* shadowWarnings({ policies, knownPolicies, inventory }: LintContext): Iterable<Warning> {
  const enforced = policies.filter(({ isStaged }) => !isStaged);
  for (const [tier, members] of Map.groupBy(enforced, ({ v1 }) => v1.tier)) {
    const ordered = knownPolicies.filter(({ isStaged, v1 }) => !isStaged && v1.tier === tier).sort(comparePolicies);
    const deciders = new Map(
      DIRECTIONS.map((direction) => [direction, ordered.filter((policy) => decidesAll(policy, direction))]),
    );
    for (const policy of members) {
      if (!policy.directions.some(({ isInTypes, rules }) => isInTypes && rules.length > 0)) continue;
      // A direction without rules counts too, because it subjects the endpoints to the tier's default action.
      const directions = policy.directions.filter(({ isInTypes }) => isInTypes);
      const first = directions.map(({ direction }) => {
        const before = (deciders.get(direction) ?? []).filter((candidate) => comparePolicies(candidate, policy) < 0);
        return before.find(
          (candidate) =>
            !areAdditive(candidate, policy) && isSameStage(candidate, policy) && covers(candidate, policy, inventory),
        );
      });
      const earlier = first[0];
      if (earlier === undefined || first.includes(undefined)) continue;
      const name = objectName({ ...earlier.key, kind: KIND_BY_KEY[earlier.key.kind].kind });
      const message = `This policy is never evaluated: ${name} comes earlier in the tier, selects the same endpoints and matches all traffic`;
      yield {
        code: "shadowed-policy",
        entry: policy.entry,
        path: policy.isCalico ? ["spec", "order"] : ["spec"],
        message,
      };
    }
  }
}

/** Compares policies in evaluation order: by ascending `order` (unset last), then by name, namespace and kind. */
function comparePolicies(a: KnownPolicy, b: KnownPolicy): number {
  const text = ({ key }: KnownPolicy): string => `${key.name}/${key.namespace}/${key.kind}`;
  return compareOrders(a.v1.order, b.v1.order) || compareStrings(text(a), text(b));
}

function decidesAll(policy: KnownPolicy, direction: Direction): boolean {
  return activeRules(policy, direction).some((rule) => actionOf(rule) !== "log" && isUnconditional(rule));
}

/** Returns whether both policies are Kubernetes NetworkPolicies, which are additive and cannot shadow each other. */
function areAdditive(a: KnownPolicy, b: KnownPolicy): boolean {
  return a.key.kind === "KubernetesNetworkPolicy" && b.key.kind === "KubernetesNetworkPolicy";
}

/** Returns whether two policies have the same doNotTrack, preDNAT and applyOnForward flags, and so share a chain. */
function isSameStage({ v1: a }: KnownPolicy, { v1: b }: KnownPolicy): boolean {
  return (["untracked", "pre_dnat", "apply_on_forward"] as const).every((flag) => !a[flag] === !b[flag]);
}

/**
 * Returns whether the policy `earlier` selects every endpoint that `policy` selects. Compares the selector text first,
 * and then the endpoints that each selector matches in the manifests.
 */
function covers(earlier: KnownPolicy, policy: KnownPolicy, inventory: LintInventory): boolean {
  if (["", "all()", policy.v1.selector].includes(earlier.v1.selector)) return true;
  const covered = inventory.select(earlier.v1.selector);
  const selected = selectEndpoints(inventory, policy.v1.selector);
  return selected.length > 0 && selected.every((member) => covered?.has(member) === true);
}
