import type { EndpointSliceResource } from "@bulrush/model";

/** One Typha replica behind the Service. */
export interface TyphaEndpoint {
  /** ID of the Typha pod. A pod with several IP addresses has a single ID. */
  readonly id: string;
  /** One or more `host:port` addresses, sorted with IPv4 first. IPv6 hosts are in brackets. */
  readonly addresses: readonly string[];
}

/** The label that links an EndpointSlice to its Service. */
const SERVICE_LABEL = "kubernetes.io/service-name";

interface Target {
  readonly kind?: string;
  readonly namespace?: string;
  readonly name?: string;
  readonly uid?: string;
}

/**
 * Returns the ready replicas of a Service, one per pod, sorted by ID. An endpoint without a ready condition counts as
 * ready (discovery.k8s.io/v1 EndpointConditions). Slices of other Services or without the named port are ignored.
 */
export function typhaEndpoints(
  slices: Iterable<EndpointSliceResource>,
  { serviceName, portName }: { readonly serviceName: string; readonly portName: string },
): readonly TyphaEndpoint[] {
  const addressesById = new Map<string, Set<string>>();
  for (const { metadata, endpoints = [], ports = [] } of slices) {
    if (metadata.labels?.[SERVICE_LABEL] !== serviceName) continue;
    const port = ports.find(({ name, protocol = "TCP" }) => name === portName && protocol === "TCP")?.port;
    if (port === undefined) continue;
    for (const endpoint of endpoints) {
      const { addresses = [], conditions = {} } = endpoint;
      const [address] = addresses;
      if (address === undefined || conditions.ready === false || conditions.terminating === true) continue;
      const id = identityOf(endpoint, address);
      let hostPorts = addressesById.get(id);
      if (hostPorts === undefined) addressesById.set(id, (hostPorts = new Set()));
      for (const host of addresses) hostPorts.add(host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`);
    }
  }
  return [...addressesById]
    .map(([id, hostPorts]) => ({ id, addresses: [...hostPorts].toSorted(byFamily) }))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
}

/** Identifies an endpoint by pod, then node, then address. Typha uses the host network, so a node has one replica. */
function identityOf(endpoint: { readonly targetRef?: Target; readonly nodeName?: string }, address: string): string {
  const { targetRef, nodeName } = endpoint;
  if (targetRef?.name !== undefined)
    return `${targetRef.kind ?? ""}/${targetRef.namespace ?? ""}/${targetRef.name}/${targetRef.uid ?? ""}`;
  return nodeName === undefined ? `address/${address}` : `node/${nodeName}`;
}

function byFamily(a: string, b: string): number {
  const [isIPv6A, isIPv6B] = [a.startsWith("["), b.startsWith("[")];
  if (isIPv6A !== isIPv6B) return isIPv6A ? 1 : -1;
  return a < b ? -1 : 1;
}
