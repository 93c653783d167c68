import type { Exhaustive } from "@bulrush/base";
import { type LabelSelector, ORCHESTRATOR_LABEL } from "@bulrush/model";

type Selector = Exhaustive<LabelSelector, "matchLabels" | `matchExpressions.${"key" | "operator" | "values"}`>;

/** Converts a validated Kubernetes label selector to terms in Calico's syntax, all of which must hold. */
function termsOf(selector: Selector | undefined | null): string[] {
  const labels = selector?.matchLabels ?? {};
  const names = Object.keys(labels).sort();
  const expressions = (selector?.matchExpressions ?? []).map(({ key, operator, values }) => {
    if (operator === "Exists") return `has(${key})`;
    if (operator === "DoesNotExist") return `! has(${key})`;
    const quoted = (values ?? []).map((value) => `'${value}'`);
    return `${key} ${operator === "In" ? "in" : "not in"} { ${quoted.join(", ")} }`;
  });
  return [...names.map((name) => `${name} == '${labels[name]}'`), ...expressions];
}

const IS_POD = `${ORCHESTRATOR_LABEL} == 'k8s'`;

/** Converts a pod selector to Calico syntax. The result matches only Kubernetes pods, even for an empty selector. */
export function podSelectorText(selector: LabelSelector | undefined | null): string {
  return [IS_POD, ...termsOf(selector)].join(" && ");
}

/**
 * Converts a namespace selector to Calico syntax. Returns "" for an absent selector and `all()` for an empty selector.
 */
export function namespaceSelectorText(selector: LabelSelector | undefined | null): string {
  if (selector === undefined || selector === null) return "";
  return termsOf(selector).join(" && ") || "all()";
}
