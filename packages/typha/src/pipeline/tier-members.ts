import { getOrInsert } from "@bulrush/base";
import { LAST_TIER, type Policy, POLICY_KINDS, UNKNOWN_TIER, type Update } from "@bulrush/model";

interface Counts {
  enforced: number;
  staged: number;
}

/**
 * Counts the policies of each tier, whether or not the tier exists.
 *
 * Invariant: `#counts` has exactly the tiers that occur in `#tiers`.
 */
export class TierMembers {
  /** The tier of each policy, by key path. */
  readonly #tiers = new Map<string, string>();
  readonly #counts = new Map<string, Counts>();

  /** The tiers that policies name. */
  get counts(): ReadonlyMap<string, Readonly<Counts>> {
    return this.#counts;
  }

  /** Counts the enforced and staged policies of a tier, except those with a path in `ignored`. */
  countWithout(tier: string, ignored: ReadonlySet<string>): number {
    const { enforced = 0, staged = 0 } = this.#counts.get(tier) ?? {};
    const ignoredMembers = [...ignored].filter((path) => this.#tiers.get(path) === tier);
    return enforced + staged - ignoredMembers.length;
  }

  onUpdate({ key, path, value }: Update): void {
    if (key.type !== "Policy") return;
    const field = POLICY_KINDS[key.kind].staged ? "staged" : "enforced";
    const before = this.#tiers.get(path);
    if (before !== undefined) this.#add(before, field, -1);
    this.#tiers.delete(path);
    const tier = (value as Policy | undefined)?.tier;
    // Invalid policies are moved to these two, which no object defines.
    if (tier === undefined || tier === UNKNOWN_TIER || tier === LAST_TIER) return;
    this.#tiers.set(path, tier);
    this.#add(tier, field, 1);
  }

  #add(tier: string, field: keyof Counts, change: number): void {
    const counts = getOrInsert(this.#counts, tier, () => ({ enforced: 0, staged: 0 }));
    counts[field] += change;
    if (counts.enforced + counts.staged === 0) this.#counts.delete(tier);
  }
}
