import { errorAt, type Issue } from "@bulrush/model";

/** Limits on the cost of namespaced objects, in the units of `cost.ts`. */
export interface Budgets {
  /**
   * The maximum cost of one namespaced object. Cost estimates the work of validating, distributing and enforcing the
   * object.
   */
  readonly object: number;
  /**
   * The maximum total cost of the objects of one kind in one namespace. Only the part of each object's cost above a
   * fixed allowance counts.
   */
  readonly namespace: number;
}

export const DEFAULT_BUDGETS: Budgets = { object: 250_000, namespace: 1_000_000 };

/** The environment variables that set the per-object and per-namespace budgets for processing cost. */
export const BUDGET_VARIABLES = { object: "BULRUSH_OBJECT_BUDGET", namespace: "BULRUSH_NAMESPACE_BUDGET" } as const;

/**
 * Processing cost per object that is exempt from the namespace's cost budget. An ordinary object costs less than this
 * allowance, so it uses none of the budget.
 */
export const FREE_COST = 1000;

const CODE = "over-budget";

/** Returns the validation error for an object whose cost exceeds the per-object or per-namespace budget. */
export function overBudgetIssue(budget: keyof Budgets, cost: number, limit: number): Issue {
  const scope = budget === "object" ? "the object budget" : "what remains of the namespace budget";
  const message = `Estimated cost ${cost} exceeds ${scope} of ${limit} (${BUDGET_VARIABLES[budget]})`;
  return { ...errorAt([], message), code: CODE };
}

export function isOverBudget({ code }: Issue): boolean {
  return code === CODE;
}
