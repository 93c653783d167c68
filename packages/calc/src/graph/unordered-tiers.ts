import { type Policy, type Rule, type Tier, UNKNOWN_ORDER, UNKNOWN_TIER, type Update } from "@bulrush/model";

/**
 * Turns allow rules into pass rules in any tier whose order is unknown. Such a tier is evaluated first, so that no
 * other tier overrides its deny rules. If it kept its allow rules, they would override the deny rules of other tiers.
 */
export class UnorderedTiers {
  readonly #next: (update: Update) => void;
  readonly #unordered = new Set<string>([UNKNOWN_TIER]);
  /** The unmodified policy updates, by key path. Omits policies in the default tier, whose order is fixed. */
  readonly #policies = new Map<string, Update>();

  constructor(next: (update: Update) => void) {
    this.#next = next;
  }

  /** Forwards a datastore update. If it makes a tier's order known or unknown, also resends the affected policies. */
  onUpdate(update: Update): void {
    const { key, value } = update;
    if (key.type === "Policy") return this.#onPolicy(update);
    this.#next(update);
    if (key.type !== "Tier" || key.name === UNKNOWN_TIER || key.name === "default") return;
    const isUnordered = (value as Tier | undefined)?.order === UNKNOWN_ORDER;
    if (isUnordered === this.#unordered.has(key.name)) return;
    if (isUnordered) this.#unordered.add(key.name);
    else this.#unordered.delete(key.name);
    for (const policy of this.#policies.values())
      if ((policy.value as Policy).tier === key.name) this.#onPolicy({ ...policy, type: "updated" });
  }

  #onPolicy(update: Update): void {
    const policy = update.value as Policy | undefined;
    if (policy === undefined || policy.tier === "default") this.#policies.delete(update.path);
    else this.#policies.set(update.path, update);
    if (policy === undefined || !this.#unordered.has(policy.tier)) return this.#next(update);
    const rules = {
      inbound_rules: withoutAllow(policy.inbound_rules),
      outbound_rules: withoutAllow(policy.outbound_rules),
    };
    this.#next({ ...update, value: { ...policy, ...rules } });
  }
}

function withoutAllow(rules: readonly Rule[] = []): Rule[] {
  return rules.map((rule) => (!rule.action || rule.action === "allow" ? { ...rule, action: "next-tier" } : rule));
}
