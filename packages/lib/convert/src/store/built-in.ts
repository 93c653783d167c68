import { BUILT_IN_TIERS, CALICO_V3, lookupKind, type Resource } from "@bulrush/model";
import { DEFAULT_ALLOW_PROFILE } from "../kubernetes/profile.ts";
import { resourceIdentity } from "./merge.ts";

/**
 * Returns the built-in resources that are missing from `present`: the three tiers, the default-allow profile, a ready
 * ClusterInformation, and the `default` namespace if any resource is in it.
 */
export function builtInResources(present: Iterable<Resource>): readonly Resource[] {
  const presentIds = new Set<string>();
  let usesDefaultNamespace = false;
  for (const resource of present) {
    presentIds.add(resourceIdentity(resource));
    const isNamespaced = lookupKind(resource.apiVersion, resource.kind)?.namespaced === true;
    if (isNamespaced && resource.metadata.namespace === "default") usesDefaultNamespace = true;
  }
  const builtIns: Resource[] = Object.entries(BUILT_IN_TIERS).map(([name, spec]) => ({
    apiVersion: CALICO_V3,
    kind: "Tier",
    metadata: { name },
    spec,
  }));
  builtIns.push(DEFAULT_ALLOW_PROFILE, {
    apiVersion: CALICO_V3,
    kind: "ClusterInformation",
    metadata: { name: "default" },
    spec: { datastoreReady: true },
  });
  if (usesDefaultNamespace) {
    builtIns.push({
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name: "default", labels: { "kubernetes.io/metadata.name": "default" } },
    });
  }
  return builtIns.filter((resource) => !presentIds.has(resourceIdentity(resource)));
}
