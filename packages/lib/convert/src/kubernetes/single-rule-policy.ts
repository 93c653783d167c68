import type { JsonObject, Resource } from "@bulrush/model";

/**
 * Returns a copy of a policy that contains only `rule`, so that the rule can be converted in isolation. Kubernetes
 * rules expand to several v1 rules and cannot be matched by index.
 */
export function singleRulePolicy(
  resource: Resource,
  name: string,
  direction: "ingress" | "egress",
  rule: JsonObject,
): Resource {
  const other = direction === "ingress" ? "egress" : "ingress";
  const spec: JsonObject = { ...(resource.spec as JsonObject), [direction]: [rule], [other]: [] };
  delete spec["policyTypes"];
  const { namespace } = resource.metadata;
  return { ...resource, metadata: { name, ...(namespace !== undefined && { namespace }) }, spec };
}
