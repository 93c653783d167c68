/**
 * A public service has millions of clients, and a row for each would fill the record. Yet a draft needs the exact
 * addresses of a few partners. The first outside peers of a connection therefore get a row each, and later ones share
 * rows by ever wider networks.
 */
import { type Cidr, containsCidr, formatCidr, maskCidr, NOT_PUBLIC, parseCidr, siteOf } from "@bulrush/ip";
import type { PodRangeTries } from "../naming/namer.ts";

/** The outside peers of one connection get this many rows at each prefix length, before the next one is used. */
const MAX_ROWS_PER_PREFIX = 32;
const PREFIXES = { 4: [32, 24, 16, 8], 6: [128, 64, 48, 16] } as const;

/**
 * Returns the networks by which an address may be grouped, narrowest first. None holds a pod's address, or both public
 * and private ones, because a rule for it would allow too much.
 */
export function candidateNetworks(address: string, { sites }: PodRangeTries): string[] {
  const host = parseCidr(address);
  if (host === undefined || sites.lookup(host) !== undefined) return [];
  const isMixed = (network: Cidr): boolean => {
    const hasPods = sites.descendants(network).next().done !== true;
    return hasPods || NOT_PUBLIC.some((each) => containsCidr(each, network) || containsCidr(network, each));
  };
  return PREFIXES[host.family]
    .map((prefixLength) => maskCidr({ ...host, prefixLength }))
    .filter((network) => network.prefixLength >= siteOf(host).prefixLength || !isMixed(network))
    .map((network) => formatCidr(network));
}

/** Returns the narrowest candidate that has a row or room for one, or "" if there are no candidates. */
export function chooseNetwork(candidates: readonly string[], rowsByNetwork: ReadonlyMap<string, unknown>): string {
  const hasRoom = (network: string): boolean => {
    const prefix = network.slice(network.indexOf("/"));
    const withSamePrefix = rowsByNetwork.keys().filter((each) => each.endsWith(prefix));
    return withSamePrefix.take(MAX_ROWS_PER_PREFIX).toArray().length < MAX_ROWS_PER_PREFIX;
  };
  return candidates.find((network) => rowsByNetwork.has(network) || hasRoom(network)) ?? candidates.at(-1) ?? "";
}

/** Returns the smallest network with both addresses or networks, so that a policy which covers it covers them all. */
export function enclosingNetwork(first: string, second: string): string {
  if (first === second) return first;
  const other = parseCidr(second) as Cidr;
  let network = parseCidr(first) as Cidr;
  while (!containsCidr(network, other) && network.prefixLength > 0)
    network = maskCidr({ ...network, prefixLength: network.prefixLength - 1 });
  return formatCidr(network);
}
