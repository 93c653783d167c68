import type { DataplaneState } from "@bulrush/calc";
import { workloadIdText } from "@bulrush/calc/id-text";
import { type Address, formatAddress, parseAddress, parseCidr } from "@bulrush/ip";
import { PROTOCOL_NAMES, PROTOCOL_NUMBERS } from "@bulrush/model";
import { FlowError } from "../errors.ts";
import type { Evidence, Flow, FlowEnd, OriginalDestination } from "./flow.ts";
import {
  addressOfHost,
  hostEndpointNode,
  hostEndpointsOf,
  hostWithAddress,
  type ResolvedEnd,
} from "./host-endpoints.ts";
import { inNets } from "./net-list.ts";

const LOOPBACK_NETS = ["127.0.0.0/8", "::1/128"];

const ICMP = 1;
const ICMP_V6 = 58;

/** The packet header fields that policy rules match. */
export interface Packet {
  readonly ipVersion: 4 | 6;
  /** The source address, or undefined if the endpoint has no address of this IP version. */
  readonly source: Address | undefined;
  readonly destination: Address | undefined;
  /** The name that the source resolved. The destination address is then usually unknown. */
  readonly domain?: string;
  /** The names of the Services that the source resolved. Domain name rules match them too. */
  readonly aliases?: readonly string[];
  readonly protocol: number;
  readonly sourcePort: number | undefined;
  readonly port: number | undefined;
  readonly icmp: { readonly type: number; readonly code?: number } | undefined;
  /** Adds members to IP sets. `address` is the object in `source` or `destination`, which tells the two apart. */
  readonly isMember?: (setId: string, address: Address | undefined) => boolean;
  readonly evidence?: Evidence;
}

export interface ResolvedFlow {
  readonly packet: Packet;
  readonly source: ResolvedEnd;
  readonly destination: ResolvedEnd;
  readonly original?: Omit<OriginalDestination, "address"> & { readonly address: Address | undefined };
}

export function protocolNumber(name: string): number | undefined {
  return PROTOCOL_NUMBERS.get(name.toLowerCase());
}

/** Returns the protocol name, or the number as a string if the protocol has no known name. */
export function protocolText(number: number): string {
  return PROTOCOL_NAMES.get(number) ?? String(number);
}

/** Returns the ICMP protocol number for an IP version: 1 or 58. */
export function icmpProtocolFor(ipVersion: 4 | 6): number {
  return ipVersion === 4 ? ICMP : ICMP_V6;
}

/**
 * Resolves the endpoints and addresses of a flow.
 * @throws FlowError if the flow is malformed or names an unknown endpoint.
 */
export function resolveFlow(state: DataplaneState, flow: Flow): ResolvedFlow {
  const given = { source: resolveEnd(state, flow.source), destination: resolveEnd(state, flow.destination) };
  const source = onSameHost(given.source, given.destination);
  const destination = onSameHost(given.destination, given.source);
  const from = endAddresses(state, source);
  const to = endAddresses(state, destination);
  // A domain name is assumed to have an address of each version that the source has.
  const common = defaultVersion(from, "domain" in flow.destination ? from : to);
  const ipVersion = flow.ipVersion ?? source.address?.family ?? destination.address?.family ?? common;
  for (const { address } of [source, destination])
    if (address !== undefined && address.family !== ipVersion)
      throw invalidFlowError(
        `${formatAddress(address)} is not an IPv${ipVersion} address; both ends of a flow must use the same IP version`,
      );
  return {
    packet: {
      ipVersion,
      source: from[ipVersion],
      destination: to[ipVersion],
      ...("domain" in flow.destination && { domain: flow.destination.domain }),
      ...(flow.aliases && { aliases: flow.aliases }),
      ...(flow.evidence && { evidence: flow.evidence }),
      protocol: parseFlowProtocol(flow.protocol, ipVersion),
      sourcePort: checkPort(flow.sourcePort, "source port"),
      port: checkPort(flow.port, "port"),
      icmp: flow.icmp,
      ...((source.isMember ?? destination.isMember) && {
        isMember: (id, address) => [source, destination].some((end) => end.address === address && end.isMember?.(id)),
      }),
    },
    source,
    destination,
    ...(flow.original && { original: { ...flow.original, address: parseAddress(flow.original.address ?? "") } }),
  };
}

/** Returns the pods at the ends of a flow, as `namespace/name`. Throws like {@link resolveFlow}. */
export function podsOfFlow(state: DataplaneState, flow: Flow): string[] {
  const { source, destination } = resolveFlow(state, flow);
  return [source, destination].flatMap(({ workload }) => workload?.id.workload ?? []);
}

/** An endpoint's first IPv4 address and first IPv6 address. */
export type Addresses = Readonly<Record<4 | 6, Address | undefined>>;

/** Finds the workload or node of one end. Throws like {@link resolveFlow}. */
export function resolveEnd(state: DataplaneState, end: FlowEnd): ResolvedEnd {
  if ("assumed" in end) return end.assumed;
  if ("address" in end) {
    const address = parseAddress(end.address);
    if (address === undefined) throw invalidFlowError(`"${end.address}" is not an IP address`);
    const text = formatAddress(address);
    const workload = state.endpointsWithAddress(text)[0];
    return { address, workload, host: workload === undefined ? hostWithAddress(state, text) : undefined };
  }
  if ("domain" in end) return { address: undefined, workload: undefined, host: undefined };
  if ("host" in end) {
    if (!state.hostMetadata.has(end.host) && hostEndpointsOf(state, end.host).length === 0)
      throw unknownEndpointError(`No node or host endpoint is known for ${end.host}`, end.host);
    return { address: undefined, workload: undefined, host: { name: end.host } };
  }
  if ("hostEndpoint" in end) {
    const id = end.hostEndpoint;
    if (!state.hostEndpoints.has(id)) throw unknownEndpointError(`No host endpoint ${id} is known`, id);
    return { address: undefined, workload: undefined, host: { name: hostEndpointNode(id), endpoint: id } };
  }
  const name = "workload" in end ? end.workload : workloadIdText(end.endpoint);
  const workload = "workload" in end ? state.endpointsOfWorkload(name)[0] : state.workloadEndpoints.get(name);
  if (workload === undefined) throw unknownEndpointError(`No endpoint is known for ${name}`, name);
  return { workload, host: undefined, address: undefined };
}

export function endAddresses(state: DataplaneState, { address, workload, host }: ResolvedEnd): Addresses {
  if (address !== undefined) return { 4: address, 6: address };
  if (host !== undefined)
    return {
      4: addressOfHost(state, host.name, host.endpoint, 4),
      6: addressOfHost(state, host.name, host.endpoint, 6),
    };
  return { 4: firstAddress(workload?.endpoint.ipv4_nets), 6: firstAddress(workload?.endpoint.ipv6_nets) };
}

function firstAddress(nets: readonly string[] | undefined): Address | undefined {
  const cidr = parseCidr(nets?.[0] ?? "");
  return cidr === undefined ? undefined : { family: cidr.family, words: cidr.words };
}

function defaultVersion(from: Addresses, to: Addresses): 4 | 6 {
  const both = (version: 4 | 6): boolean => from[version] !== undefined && to[version] !== undefined;
  return both(6) && !both(4) ? 6 : 4;
}

export function parseFlowProtocol(protocol: string | number, ipVersion: 4 | 6): number {
  const number = typeof protocol === "number" || /^\d+$/.test(protocol) ? Number(protocol) : protocolNumber(protocol);
  if (number === undefined || !Number.isInteger(number) || number < 0 || number > 255)
    throw invalidFlowError(
      `"${protocol}" is not a protocol: expected tcp, udp, sctp, icmp, icmpv6, udplite or a number from 0 to 255`,
    );
  return number === ICMP ? icmpProtocolFor(ipVersion) : number;
}

function checkPort(port: number | undefined, label: string): number | undefined {
  if (port === undefined) return undefined;
  if (!Number.isInteger(port) || port < 0 || port > 65535)
    throw invalidFlowError(`${port} is not a ${label}: expected 0 to 65535`);
  return port;
}

function unknownEndpointError(message: string, name: string): FlowError {
  return new FlowError(message, { code: "FLOW_ENDPOINT_UNKNOWN", data: { name } });
}

function invalidFlowError(message: string): FlowError {
  return new FlowError(message, { code: "FLOW_INVALID" });
}

/** A loopback address belongs to the host at the other end of its flow. */
function onSameHost(end: ResolvedEnd, other: ResolvedEnd): ResolvedEnd {
  if (other.host === undefined || end.workload !== undefined || !isLoopbackEnd(end)) return end;
  return { ...end, host: { name: other.host.name } };
}

function isLoopbackEnd({ address }: ResolvedEnd): boolean {
  return inNets(LOOPBACK_NETS, address);
}

/** Returns whether a flow runs from a host to itself. */
export function isHostToItself(state: DataplaneState, flow: Flow): boolean {
  const { source, destination } = resolveFlow(state, flow);
  if (source.host === undefined) return isLoopbackEnd(source) && isLoopbackEnd(destination);
  return source.host.name === destination.host?.name;
}
