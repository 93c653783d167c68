import { isIPv4 } from "node:net";
import { compareStrings, joinHostPort } from "@bulrush/base";
import { type ResolveHost, resolveServers, resolveWithSystem } from "@bulrush/base/resolve-servers";
import { type EndpointSliceResource, SERVICE_NAME_LABEL } from "@bulrush/model";

/** One Typha replica behind the Service. */
export interface TyphaEndpoint {
  /** ID of the Typha pod. A pod with several IP addresses has a single ID. */
  readonly id: string;
  /** One or more `host:port` addresses, sorted with IPv4 first. IPv6 hosts are in brackets. */
  readonly addresses: readonly string[];
}

/** A replica in any state, with the name of its pod if the endpoint has one. */
export interface TyphaReplica extends TyphaEndpoint {
  readonly name?: string | undefined;
  readonly state: "ready" | "not-ready" | "terminating";
}

/** The fields of an EndpointSlice that are read. Both lists are null while the Service has no pods. */
interface Slice {
  readonly metadata?: Pick<EndpointSliceResource["metadata"], "labels">;
  readonly endpoints?: EndpointSliceResource["endpoints"] | null;
  readonly ports?: readonly { readonly name?: string; readonly protocol?: string; readonly port?: number }[] | null;
}

/** The fields of an endpoint that identify its pod and node. */
interface Located {
  readonly targetRef?: Readonly<Partial<Record<"kind" | "namespace" | "name" | "uid", string>>>;
  readonly nodeName?: string;
}

/**
 * Returns the replicas of a Service, one per pod, sorted by ID. An endpoint without a ready condition counts as
 * ready (discovery.k8s.io/v1 EndpointConditions). Slices of other Services or without the named port are ignored.
 */
export function typhaReplicas(
  slices: Iterable<Slice>,
  { serviceName, portName }: { readonly serviceName: string; readonly portName: string },
): readonly TyphaReplica[] {
  const byId = new Map<string, TyphaReplica>();
  for (const { metadata, endpoints, ports } of slices) {
    if (metadata?.labels?.[SERVICE_NAME_LABEL] !== serviceName) continue;
    const port = ports?.find(({ name, protocol = "TCP" }) => name === portName && protocol === "TCP")?.port;
    if (port === undefined) continue;
    for (const endpoint of endpoints ?? []) {
      const { addresses = [], conditions = {}, targetRef }: typeof endpoint & Located = endpoint;
      const [address] = addresses;
      if (address === undefined) continue;
      const id = identityOf(endpoint, address);
      const readiness = conditions.ready === false ? "not-ready" : "ready";
      const state = conditions.terminating === true ? "terminating" : readiness;
      const known = byId.get(id);
      // The slices of a dual-stack pod can disagree. Its ready addresses win.
      if (known?.state === "ready" && state !== "ready") continue;
      const hostPorts = addresses.map((host) => joinHostPort(host, port));
      const knownAddresses = known?.state === state ? known.addresses : [];
      const all = new Set([...knownAddresses, ...hostPorts]);
      byId.set(id, { id, name: targetRef?.name, state, addresses: [...all].toSorted(byFamily) });
    }
  }
  return [...byId.values()].toSorted((a, b) => compareStrings(a.id, b.id));
}

/**
 * Returns a replica for each address of the names and addresses in the `Peers` setting. Their state is unknown, so all
 * count as ready. Rejects if no name resolves.
 */
export async function resolvePeers(
  peers: readonly string[],
  resolveHost: ResolveHost = resolveWithSystem,
): Promise<readonly TyphaReplica[]> {
  const entries = peers.map((peer) => {
    const colon = peer.lastIndexOf(":");
    return { host: peer.slice(0, colon).replace(/^\[(.*)\]$/, "$1"), port: Number(peer.slice(colon + 1)) };
  });
  // A replica with an address in each IP family must count once.
  const resolveOneFamily: ResolveHost = async (name) => {
    const all = await resolveHost(name);
    const ipv4 = all.filter((address) => isIPv4(address));
    return ipv4.length > 0 ? ipv4 : all;
  };
  const resolved = await resolveServers(entries, resolveOneFamily);
  const addresses = resolved.map(({ host, port }) => joinHostPort(host, port));
  return addresses.map((address) => ({ id: address, addresses: [address], state: "ready" }));
}

/** Identifies an endpoint by pod, then node, then address. Typha uses the host network, so a node has one replica. */
function identityOf({ targetRef, nodeName }: Located, address: string): string {
  if (targetRef?.name !== undefined)
    return `${targetRef.kind ?? ""}/${targetRef.namespace ?? ""}/${targetRef.name}/${targetRef.uid ?? ""}`;
  return nodeName === undefined ? `address/${address}` : `node/${nodeName}`;
}

function byFamily(a: string, b: string): number {
  const isIPv6A = a.startsWith("[");
  const isIPv6B = b.startsWith("[");
  if (isIPv6A !== isIPv6B) return isIPv6A ? 1 : -1;
  return compareStrings(a, b);
}
