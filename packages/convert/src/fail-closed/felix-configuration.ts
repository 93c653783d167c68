import { invalidateCriticalSettings } from "@bulrush/config";
import { CALICO_V3, isObject, type Resource } from "@bulrush/model";

/**
 * Returns the fallback for a FelixConfiguration whose nodes are unknown. Applying its settings everywhere and dropping
 * them could both weaken a node, so its critical settings become invalid on every node that no other configuration
 * selects.
 */
export function failClosedConfiguration(name: string, resource: unknown): Resource {
  const annotations = invalidateCriticalSettings(isObject(resource) ? resource : {}, `FelixConfiguration ${name}`);
  // The oldest configuration that selects a node takes precedence.
  const metadata = { name, annotations, creationTimestamp: "9999-12-31T23:59:59Z" };
  return { apiVersion: CALICO_V3, kind: "FelixConfiguration", metadata, spec: { nodeSelector: "all()" } };
}
