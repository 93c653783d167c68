import { type EndpointSliceResource, SERVICE_NAME_LABEL } from "@bulrush/model";
import type { ServerAddress } from "../server-address.ts";

/**
 * Returns the distinct ready endpoints of a Service, or without `isReady`, the unready ones that are not terminating.
 * Unknown readiness counts as ready, as discovery.k8s.io/v1 EndpointConditions specifies. Ignores slices that belong to
 * another Service or lack the named port.
 */
export function sliceServers(
  slices: Iterable<EndpointSliceResource>,
  { serviceName, portName }: { readonly serviceName: string; readonly portName: string },
  isReady = true,
): readonly ServerAddress[] {
  const servers = new Map<string, ServerAddress>();
  for (const { metadata, endpoints, ports } of slices) {
    if (metadata.labels?.[SERVICE_NAME_LABEL] !== serviceName) continue;
    const port = ports?.find(({ name, protocol = "TCP" }) => name === portName && protocol === "TCP")?.port;
    if (port === undefined) continue;
    for (const { addresses = [], conditions = {}, nodeName } of endpoints ?? []) {
      if ((conditions.ready !== false) !== isReady || (!isReady && conditions.terminating === true)) continue;
      for (const host of addresses)
        servers.set(`${host} ${port}`, { host, port, ...(nodeName !== undefined && { nodeName }) });
    }
  }
  return [...servers.values()];
}
