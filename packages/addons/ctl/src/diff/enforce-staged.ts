import { type ManifestResource, resourceIdOf } from "@bulrush/convert";
import { CALICO_V3, isObject, type JsonObject, type Resource } from "@bulrush/model";
import type { StateChange } from "./state-change.ts";

/** Maps each staged policy kind to its enforced kind. */
const ENFORCED: Readonly<Record<string, Pick<Resource, "apiVersion" | "kind">>> = {
  StagedNetworkPolicy: { apiVersion: CALICO_V3, kind: "NetworkPolicy" },
  StagedGlobalNetworkPolicy: { apiVersion: CALICO_V3, kind: "GlobalNetworkPolicy" },
  StagedKubernetesNetworkPolicy: { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" },
};

/**
 * Returns the change that enforces the staged policies in `resources`. Each staged policy replaces the policy of the
 * same name, or deletes it if `stagedAction` is Delete. The last definition of a duplicate staged policy wins.
 */
export function enforceStaged(resources: readonly ManifestResource[]): StateChange {
  const staged = new Map<string, ManifestResource>();
  for (const entry of resources) {
    const { apiVersion, kind } = entry.resource;
    if (apiVersion === CALICO_V3 && Object.hasOwn(ENFORCED, kind))
      staged.set(JSON.stringify(resourceIdOf(entry.resource)), entry);
  }
  const apply: ManifestResource[] = [];
  const remove: ManifestResource[] = [];
  for (const entry of staged.values()) {
    const { resource, source } = entry;
    const { stagedAction, ...spec }: JsonObject = isObject(resource.spec) ? resource.spec : {};
    const enforced = { resource: { ...resource, ...ENFORCED[resource.kind], spec }, source };
    remove.push(entry);
    (stagedAction === "Delete" ? remove : apply).push(enforced);
  }
  return { apply, remove };
}
