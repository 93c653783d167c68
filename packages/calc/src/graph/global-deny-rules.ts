/**
 * A global deny rule can use a namespace's NetworkSet as a blocklist, which arrives empty if it is over budget. The rule
 * must then deny every peer, but no tenant may gain a way to cut off the cluster. So the set counts exactly as if it listed
 * 0.0.0.0/0 and ::/0, which its author could write anyway. Unlike in the set's own namespace, a match is never assumed.
 */
import { setOrDelete } from "@bulrush/base";
import { isNumericPort, type Policy, type Rule, type Update } from "@bulrush/model";
import { tryParseSelectorCached } from "@bulrush/selector";

/** A set's labels, with those of its namespace. */
export interface SetLabels {
  get(name: string): string | undefined;
}

/** The source or the destination of a deny rule. */
interface Side {
  readonly rule: Rule;
  readonly name: "src" | "dst";
  /** The key paths of the over-budget sets that this side selects. */
  readonly selected: Set<string>;
}

interface TrackedPolicy {
  readonly update: Update;
  readonly sides: readonly Side[];
}

/** Tracks which deny rules of global policies select an over-budget set. A change of a set visits each such rule once. */
export class GlobalDenyRules {
  /** By key path. */
  readonly #policies = new Map<string, TrackedPolicy>();
  readonly #sets = new Map<string, SetLabels>();
  /** The key paths of the policies that must be sent again. */
  readonly #changed = new Set<string>();

  /** Notes an update of a global policy, and returns the update to enforce. */
  onPolicy(update: Update): Update {
    const policy = update.value as Policy | undefined;
    const sides = [...(policy?.inbound_rules ?? []), ...(policy?.outbound_rules ?? [])].flatMap(sidesOf);
    for (const side of sides)
      for (const [path, labels] of this.#sets) if (selects(side, labels)) side.selected.add(path);
    const tracked = { update, sides };
    setOrDelete(this.#policies, update.path, sides.length > 0 ? tracked : undefined);
    this.#changed.delete(update.path);
    return close(tracked);
  }

  /** Notes an over-budget set's labels, or with undefined that the set fits or is gone. */
  onSet(path: string, labels: SetLabels | undefined): void {
    if (labels === undefined && !this.#sets.has(path)) return;
    setOrDelete(this.#sets, path, labels);
    for (const { update, sides } of this.#policies.values())
      for (const side of sides) {
        const wasClosed = side.selected.size > 0;
        if (labels !== undefined && selects(side, labels)) side.selected.add(path);
        else side.selected.delete(path);
        const isClosed = side.selected.size > 0;
        if (isClosed !== wasClosed) this.#changed.add(update.path);
      }
  }

  /** Returns the updates of the policies whose rules have closed or reopened since the last call. */
  takeChanged(): Update[] {
    const policies = [...this.#changed].flatMap((path) => this.#policies.get(path) ?? []);
    this.#changed.clear();
    return policies.map((tracked) => ({ ...close(tracked), type: "updated" }));
  }
}

/** A side with a named port needs its selector to resolve that port, and a set has no ports. */
function sidesOf(rule: Rule): Side[] {
  if (rule.action !== "deny") return [];
  const canClose = (name: Side["name"]): boolean => {
    const ports = [...(rule[`${name}_ports`] ?? []), ...(rule[`!${name}_ports`] ?? [])];
    return Boolean(rule[`${name}_selector`]) && ports.every(isNumericPort);
  };
  return (["src", "dst"] as const).filter(canClose).map((name) => ({ rule, name, selected: new Set() }));
}

function selects({ rule, name }: Side, labels: SetLabels): boolean {
  const matches = (text: string | undefined): boolean => {
    const parsed = text ? tryParseSelectorCached(text) : undefined;
    return parsed?.ok === true && parsed.selector.evaluate(labels);
  };
  return matches(rule[`${name}_selector`]) && !matches(rule[`!${name}_selector`]);
}

function close({ update, sides }: TrackedPolicy): Update {
  const closedSides = Map.groupBy(
    sides.filter(({ selected }) => selected.size > 0),
    ({ rule }) => rule,
  );
  if (closedSides.size === 0) return update;
  const closeRule = (rule: Rule): Rule => {
    const dropped = closedSides.get(rule)?.flatMap(({ name }) => [`${name}_selector`, `!${name}_selector`]);
    if (dropped === undefined) return rule;
    return {
      ...Object.fromEntries(Object.entries(rule).filter(([field]) => !dropped.includes(field))),
      action: "deny",
    };
  };
  const policy = update.value as Policy;
  const rules = {
    inbound_rules: (policy.inbound_rules ?? []).map(closeRule),
    outbound_rules: (policy.outbound_rules ?? []).map(closeRule),
  };
  return { ...update, value: { ...policy, ...rules } };
}
