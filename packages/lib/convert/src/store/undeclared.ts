import { NAMESPACE_PROFILE_PREFIX, warningAt } from "@bulrush/model";
import { type Problem, problemOf } from "../item/problem.ts";
import type { SourcedResource } from "../item/resource.ts";

/** Returns a warning for each namespace that has pods but no manifest. An API server would reject those pods. */
export function undeclaredNamespaces(resources: readonly SourcedResource[]): readonly Problem[] {
  const declared = new Set(["default"]);
  for (const { resource } of resources) {
    const { apiVersion, kind, metadata } = resource;
    if (apiVersion === "v1" && kind === "Namespace") declared.add(metadata.name);
    // An explicit `kns.` profile is equivalent to declaring the namespace.
    if (kind === "Profile" && metadata.name.startsWith(NAMESPACE_PROFILE_PREFIX))
      declared.add(metadata.name.slice(NAMESPACE_PROFILE_PREFIX.length));
  }
  const problems: Problem[] = [];
  for (const { resource, source } of resources) {
    const { apiVersion, kind, metadata } = resource;
    const namespace = metadata.namespace ?? "";
    if (source === undefined || apiVersion !== "v1" || kind !== "Pod" || declared.has(namespace)) continue;
    declared.add(namespace);
    const issue = warningAt(["metadata", "namespace"], `No Namespace "${namespace}" is defined`);
    const effect = "traffic of its pods is denied unless a policy allows it";
    problems.push(problemOf({ kind, namespace, name: metadata.name }, issue, source, effect));
  }
  return problems;
}
