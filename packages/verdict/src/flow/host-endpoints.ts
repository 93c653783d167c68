import { getOrInsert, must, pushAll } from "@bulrush/base";
import type { DataplaneState, StateWorkload } from "@bulrush/calc";
import { type Address, canonicalAddresses, formatAddress, parseAddress } from "@bulrush/ip";
import type { DataplaneHostEndpoint } from "@bulrush/proto";

/** One end of a flow: a workload, a host, or an external address. */
export interface ResolvedEnd {
  readonly workload: StateWorkload | undefined;
  /** The node name, plus the host endpoint (`node/name`) if the flow identifies it by name or address. */
  readonly host: { readonly name: string; readonly endpoint?: string } | undefined;
  /** The IP address, if the flow specifies it explicitly. */
  readonly address: Address | undefined;
  /** For an end that is not in the state: whether an IP set would contain it, with the flow's protocol and port. */
  readonly isMember?: ((setId: string) => boolean) | undefined;
}

export interface HostEndpointMatch {
  /** The host endpoint ID, as `node/name`. */
  readonly id: string;
  readonly endpoint: DataplaneHostEndpoint;
  /** A note for the user, set if the choice among the node's host endpoints is ambiguous. */
  readonly assumption?: string;
}

/** Returns the node of a host endpoint whose ID is `node/name`. */
export function hostEndpointNode(id: string): string {
  return id.slice(0, id.indexOf("/"));
}

/** Returns the host endpoints of a node, sorted by ID. */
export function hostEndpointsOf(state: DataplaneState, host: string): HostEndpointMatch[] {
  return state.hostEndpointIds(host).map((id) => ({ id, endpoint: must(state.hostEndpoints.get(id), id) }));
}

/**
 * Returns the host endpoint that a packet most likely traverses. The order of preference is: the endpoint named in the
 * flow, an endpoint with the flow's address, an endpoint with the node's address, the `*` endpoint, the lowest ID.
 */
export function findHostEndpoint(
  state: DataplaneState,
  host: string,
  end?: ResolvedEnd,
): HostEndpointMatch | undefined {
  // No packet from or to another host passes the loopback interface, even if that has the packet's address.
  const candidates = hostEndpointsOf(state, host).filter((candidate) => !isLoopback(candidate));
  const named = candidates.find(({ id }) => id === end?.host?.endpoint);
  if (named !== undefined) return named;
  const byFlowAddress =
    end?.host !== undefined && end.address !== undefined ? withAddress(candidates, [formatAddress(end.address)]) : [];
  if (byFlowAddress.length === 1) return byFlowAddress[0];
  const byNodeAddress = withAddress(candidates, primaryNodeAddresses(state, host));
  const wildcard = candidates.find(isWildcard);
  const chosen = byFlowAddress[0] ?? byNodeAddress[0] ?? wildcard ?? candidates[0];
  if (chosen === undefined || candidates.length === 1) return chosen;
  const others = candidates.filter(({ id }) => id !== chosen.id).map(({ id }) => id);
  return {
    ...chosen,
    assumption: `${host} has several host endpoints; assuming that the packet traverses ${chosen.id}, not ${others.join(", ")}`,
  };
}

/** Returns the node's all-interfaces (`*`) host endpoint, which also covers workload interfaces. */
export function wildcardEndpoint(state: DataplaneState, host: string): HostEndpointMatch | undefined {
  return hostEndpointsOf(state, host).find(isWildcard);
}

/** Returns the endpoint that names the loopback interface, which the `*` endpoint does not cover. */
export function loopbackEndpoint(state: DataplaneState, host: string): HostEndpointMatch | undefined {
  return hostEndpointsOf(state, host).find(isLoopback);
}

function isLoopback({ endpoint }: HostEndpointMatch): boolean {
  return endpoint.name === "lo";
}

function isWildcard({ endpoint }: HostEndpointMatch): boolean {
  return endpoint.name === "*";
}

/** Returns the node that owns the address, plus the host endpoint if the address is one of its expected IPs. */
export function hostWithAddress(state: DataplaneState, address: string): ResolvedEnd["host"] {
  for (const [id, endpoint] of state.hostEndpoints)
    if (expectedAddresses(endpoint).has(address)) return { name: hostEndpointNode(id), endpoint: id };
  const name = nodeWithAddress(state, address);
  return name === undefined ? undefined : { name };
}

/** Returns whether a Node lists the address, even if a workload has it too. */
export function isNodeAddress(state: Pick<DataplaneState, "hostMetadata">, address: Address): boolean {
  return nodeWithAddress(state, formatAddress(address)) !== undefined;
}

function nodeWithAddress(state: Pick<DataplaneState, "hostMetadata">, address: string): string | undefined {
  for (const [name, node] of state.hostMetadata)
    if (primaryNodeAddresses(state, name).has(address) || node.other_addrs?.includes(address)) return name;
  return undefined;
}

/** Returns the primary addresses of a node in canonical form, IPv4 first. */
export function primaryNodeAddresses(state: Pick<DataplaneState, "hostMetadata">, host: string): ReadonlySet<string> {
  const node = state.hostMetadata.get(host);
  if (node === undefined) return new Set();
  return cachedAddresses(node, [node.ipv4_addr.split("/")[0], node.ipv6_addr.split("/")[0]]);
}

/** Returns an address in `family` of host endpoint `id`, falling back to the address of its node. */
export function addressOfHost(
  state: DataplaneState,
  host: string,
  id: string | undefined,
  family: 4 | 6,
): Address | undefined {
  const endpoint = id === undefined ? undefined : state.hostEndpoints.get(id);
  const texts = [...(endpoint === undefined ? [] : expectedAddresses(endpoint)), ...primaryNodeAddresses(state, host)];
  if (id === undefined)
    for (const candidate of hostEndpointsOf(state, host)) pushAll(texts, expectedAddresses(candidate.endpoint));
  return texts.map(parseAddress).find((address) => address?.family === family);
}

function withAddress(candidates: readonly HostEndpointMatch[], addresses: Iterable<string>): HostEndpointMatch[] {
  return candidates.filter(({ endpoint }) =>
    [...addresses].some((address) => expectedAddresses(endpoint).has(address)),
  );
}

/** Caches the parsed addresses of each dataplane message. This is safe because messages are immutable. */
const addressCache = new WeakMap<object, ReadonlySet<string>>();

function expectedAddresses(endpoint: DataplaneHostEndpoint): ReadonlySet<string> {
  return cachedAddresses(endpoint, [...endpoint.expected_ipv4_addrs, ...endpoint.expected_ipv6_addrs]);
}

function cachedAddresses(message: object, texts: readonly (string | undefined)[]): ReadonlySet<string> {
  return getOrInsert(addressCache, message, () => new Set(canonicalAddresses(texts)));
}
