import { errorAt, type Issue } from "@bulrush/model";

/** Limits on the cost of namespaced objects, in the units of `cost.ts`. */
export interface Budgets {
  /** The maximum cost of one object. */
  readonly object: number;
  /** The maximum total charge for the objects of one kind in one namespace. */
  readonly namespace: number;
}

export const DEFAULT_BUDGETS: Budgets = { object: 250_000, namespace: 1_000_000 };

/** The environment variable that sets each budget. */
export const BUDGET_VARIABLES = { object: "BULRUSH_OBJECT_BUDGET", namespace: "BULRUSH_NAMESPACE_BUDGET" } as const;

/** The part of each object's cost that is not charged to its namespace. Ordinary objects cost less. */
export const FREE_COST = 1000;

const CODE = "over-budget";

/** Returns the blocking error for an object that does not fit a budget. */
export function overBudgetIssue(budget: keyof Budgets, cost: number, limit: number): Issue {
  const scope = budget === "object" ? "the object budget" : "what remains of the namespace budget";
  const message = `Estimated cost ${cost} exceeds ${scope} of ${limit} (${BUDGET_VARIABLES[budget]})`;
  return { ...errorAt([], message), code: CODE };
}

export function isOverBudget({ code }: Issue): boolean {
  return code === CODE;
}
