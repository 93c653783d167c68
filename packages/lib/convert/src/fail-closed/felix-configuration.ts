import { invalidateCriticalSettings } from "@bulrush/config";
import { CALICO_V3, isObject, type Resource } from "@bulrush/model";

/**
 * Returns the fallback for a FelixConfiguration when it is not possible to tell which nodes it selects. Applying its
 * settings to every node could weaken security, and so could ignoring them. The fallback therefore marks its critical
 * settings as invalid on every node that no other FelixConfiguration selects.
 */
export function failClosedConfiguration(name: string, resource: unknown): Resource {
  const annotations = invalidateCriticalSettings(isObject(resource) ? resource : {}, `FelixConfiguration ${name}`);
  // Use a far-future creation time so that this fallback has the lowest precedence. Of the FelixConfigurations that
  // select a node, the oldest wins.
  const metadata = { name, annotations, creationTimestamp: "9999-12-31T23:59:59Z" };
  return { apiVersion: CALICO_V3, kind: "FelixConfiguration", metadata, spec: { nodeSelector: "all()" } };
}
