import { hasLabel, Op, Selector, compareLabel } from "@bulrush/selector";
import { NAMESPACE_LABEL } from "./well-known.ts";

/**
 * Returns a selector term that matches the endpoints in a namespace. The name is quoted safely, because not every
 * datastore validates names. A name with both kinds of quotes cannot be expressed, so its term matches every namespace.
 */
export function namespaceTerm(namespace: string): string {
  if (!namespace.includes("'")) return `${NAMESPACE_LABEL} == '${namespace}'`;
  const node = namespace.includes('"') ? hasLabel(NAMESPACE_LABEL) : compareLabel(Op.equal, NAMESPACE_LABEL, namespace);
  return new Selector(node).text;
}
