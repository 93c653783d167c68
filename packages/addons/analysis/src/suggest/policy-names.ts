import type { Resource } from "@bulrush/model";
import type { DraftPolicy } from "./policy-yaml.ts";
import type { KnownState } from "./surroundings.ts";

/**
 * Gives each new policy a name that no other policy of any kind has.
 *
 * @param taken The policies of the namespace.
 */
export function withFreeNames(
  policies: readonly DraftPolicy[],
  taken: readonly Resource[],
  { unread }: KnownState,
): DraftPolicy[] {
  // A Calico policy may have its tier as a prefix.
  const used = new Set(taken.map(({ metadata }) => metadata.name.replace(/^default\./, "")));
  const foreign = new Set(used);
  return policies.map((policy) => {
    if (policy.existing) return { ...policy, name: policy.existing.metadata.name };
    const base = foreign.has(policy.name) || unread?.includes(policy.kind) ? `${policy.name}-bulrush` : policy.name;
    let name = base;
    for (let i = 2; used.has(name); i++) name = `${base}-${i}`;
    used.add(name);
    return { ...policy, name };
  });
}
