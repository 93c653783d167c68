import type { Breadcrumb } from "../cache/breadcrumb.ts";

const results = new WeakMap<Breadcrumb, ReadonlySet<string> | undefined>();

/**
 * Returns the nodes whose pods a breadcrumb changes, or undefined if it changes anything besides pods and
 * EndpointSlices. Only such churn may wait for a client's throttle.
 */
export function churnedNodes(crumb: Breadcrumb): ReadonlySet<string> | undefined {
  if (results.has(crumb)) return results.get(crumb);
  let nodes: Set<string> | undefined = new Set();
  for (const { key, isSameValue } of crumb.deltas) {
    if (key.type === "WorkloadEndpoint") nodes?.add(key.hostname);
    else if (!isSameValue && !(key.type === "Resource" && key.kind === "KubernetesEndpointSlice")) nodes = undefined;
  }
  results.set(crumb, nodes);
  return nodes;
}
