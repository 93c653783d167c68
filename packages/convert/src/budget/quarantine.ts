import {
  type DatastoreKind,
  formatKey,
  OVER_BUDGET_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  type Update,
} from "@bulrush/model";
import type { ConvertedItem } from "../item/item.ts";
import type { KeyValue } from "../v1/converter.ts";
import { isOverBudget } from "./budgets.ts";

/** Returns a tier that precedes all others, with one policy that denies all traffic of endpoints that have `label`. */
function denyAll(name: string, label: string): KeyValue[] {
  const order = -Number.MAX_VALUE;
  const rules = [{ action: "deny" as const }];
  return [
    { key: { type: "Tier", name }, value: { order, defaultAction: "Deny" } },
    {
      key: { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name },
      value: {
        tier: name,
        order,
        selector: `has(${label})`,
        types: ["ingress", "egress"],
        inbound_rules: rules,
        outbound_rules: rules,
      },
    },
  ];
}

const PAIRS: Partial<Record<DatastoreKind, readonly KeyValue[]>> = {
  WorkloadEndpoint: denyAll("bulrush-over-budget-pods", OVER_BUDGET_LABEL),
  Profile: denyAll("bulrush-over-budget-accounts", SERVICE_ACCOUNT_LABEL_PREFIX + OVER_BUDGET_LABEL),
};

/**
 * Maintains a deny-all policy for pods that exceed their resource budget, or whose service account does. An over-budget
 * object is replaced by a placeholder, which can lack the labels, ports or addresses that a user's deny rule depends
 * on. The deny-all policy exists only while it is needed.
 */
export class Quarantine {
  readonly #ids = new Set<string>();
  #pairs: readonly KeyValue[] = [];

  /** The number of v1 keys that have been emitted and not deleted. */
  get size(): number {
    return this.#ids.size === 0 ? 0 : this.#pairs.length;
  }

  /**
   * Returns an object's `updates`, plus any change to the deny-all policy for over-budget objects. The policy is
   * created before the first such object appears, and deleted after the last one is gone.
   */
  update(id: string, item: ConvertedItem | undefined, updates: Update[], revision: string): Update[] {
    const pairs = item?.issues?.some(isOverBudget) ? PAIRS[item.kind] : undefined;
    if (pairs === undefined) {
      const wasLast = this.#ids.delete(id) && this.#ids.size === 0;
      return wasLast ? [...updates, ...this.#updates("deleted", revision).reverse()] : updates;
    }
    const isFirst = this.#ids.size === 0;
    this.#ids.add(id);
    this.#pairs = pairs;
    return isFirst ? [...this.#updates("new", revision), ...updates] : updates;
  }

  #updates(type: "new" | "deleted", revision: string): Update[] {
    return this.#pairs.map(({ key, value }) => ({
      key,
      path: formatKey(key),
      value: type === "new" ? value : undefined,
      revision,
      type,
    }));
  }
}
