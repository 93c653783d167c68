import { spellingHint } from "@bulrush/base";
import type { LintContext } from "../context.ts";
import type { PolicyView } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

/** Namespaces that exist in every cluster without a manifest. */
const BUILT_IN_NAMESPACES: readonly string[] = ["default", "kube-system", "kube-public", "kube-node-lease"];

/** Warns about policies in namespaces that the manifests do not define. */
export function* namespaceWarnings(context: LintContext): Iterable<Warning> {
  const known = knownNamespaces(context);
  for (const { entry, key } of orphanedPolicies(context)) {
    const hint = spellingHint(key.namespace, known);
    const message = `Namespace "${key.namespace}" is not in the manifests, so the policy applies to no endpoints${hint}`;
    yield { code: "missing-namespace", entry, path: ["metadata", "namespace"], message };
  }
}

/** Returns the policies in undefined namespaces. Returns none if the manifests have no Namespaces or no endpoints. */
export function orphanedPolicies(context: LintContext): readonly PolicyView[] {
  const { policies, inventory, resources } = context;
  if (!inventory.hasEndpoints || !resources.some(({ resource }) => resource.kind === "Namespace")) return [];
  const known = knownNamespaces(context);
  return policies.filter(({ key }) => key.namespace !== "" && !known.has(key.namespace));
}

/** Returns the namespaces that are built in, defined by a Namespace, or used by a non-policy resource. */
function knownNamespaces({ resources, policies }: LintContext): ReadonlySet<string> {
  const known = new Set(BUILT_IN_NAMESPACES);
  const policyEntries = new Set(policies.map(({ entry }) => entry));
  for (const entry of resources) {
    const { kind, metadata } = entry.resource;
    if (kind === "Namespace") known.add(metadata.name);
    else if (metadata.namespace !== undefined && !policyEntries.has(entry)) known.add(metadata.namespace);
  }
  return known;
}
