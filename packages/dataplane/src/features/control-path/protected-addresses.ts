import { type Cidr, CidrTrie, formatAddress, formatCidr, parseCidr, subtractCidrs } from "@bulrush/ip";
import type { HostMetadataUpdate } from "@bulrush/proto";
import type { ControlAddress } from "../../api/control-address.ts";

const NONE: readonly never[] = [];

/** The users of one protected address. */
export interface Protected {
  readonly cidr: Cidr;
  /** The nodes that have it as their primary address. More than one is a conflict. */
  readonly nodes: readonly string[];
  readonly uses: readonly ControlAddress[];
}

/** Returns whether an object must leave a protected address alone. */
export type Refuses = (entry: Protected) => boolean;

/**
 * The control addresses, and one primary address per node and IP family. A node's other addresses are left out, because
 * a Node can list any number of them and each one splits a prefix.
 */
export class ProtectedAddresses {
  readonly #trie = new CidrTrie<Protected>();

  constructor(nodes: Iterable<HostMetadataUpdate> = [], uses: readonly ControlAddress[] = []) {
    for (const { hostname, ipv4_addr: ipv4, ipv6_addr: ipv6 } of nodes)
      for (const net of [ipv4, ipv6]) this.#add(net.replace(/\/.*/, ""), [hostname], NONE);
    for (const use of uses) this.#add(use.address, NONE, [use]);
  }

  /** Returns the protected addresses in an address or CIDR, in ascending order. Malformed text has none. */
  within(net: string): Protected[] {
    const cidr = parseCidr(net);
    return cidr === undefined ? [] : Array.from(this.#trie.descendants(cidr), ([, entry]) => entry);
  }

  #add(address: string, nodes: Protected["nodes"], uses: Protected["uses"]): void {
    const cidr = parseCidr(address);
    if (cidr === undefined) return;
    const old = this.#trie.get(cidr);
    this.#trie.set(cidr, { cidr, nodes: old?.nodes.concat(nodes) ?? nodes, uses: old?.uses.concat(uses) ?? uses });
  }
}

/** Returns the CIDRs that cover `net` except for the addresses of `entries`. */
export function without(net: string, entries: readonly Protected[]): string[] {
  const cidr = parseCidr(net);
  if (cidr === undefined || entries.length === 0) return [net];
  const holes = entries.map((entry) => entry.cidr);
  return subtractCidrs(cidr, holes).map(formatCidr);
}

/** Returns a phrase such as "192.0.2.1 (node oak)". */
export function describeProtected({ cidr, nodes, uses }: Protected): string {
  const users = [...nodes.toSorted().map((node) => `node ${node}`), ...uses.map(({ role }) => role)];
  return `${formatAddress(cidr)} (${users.slice(0, 3).join(", ")})`;
}
