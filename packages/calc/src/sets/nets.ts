import { canonicalCidr, cidrOf, formatCidr, parseAddress } from "@bulrush/ip";
import { allNodeAddresses, type NodeResource, type WorkloadEndpoint } from "@bulrush/model";
import { LOCAL_NODE_MEMBER } from "@bulrush/proto";

/**
 * The two /1 CIDRs that replace a /0 member of an IP set, as in Calico. Calico splits a /0 because a `hash:net` ipset
 * cannot store it; nftables sets have no such restriction.
 */
const HALVES: Readonly<Record<4 | 6, readonly [string, string]>> = {
  4: ["0.0.0.0/1", "128.0.0.0/1"],
  6: ["::/1", "8000::/1"],
};

export const NO_NETS: readonly string[] = [];

/** Converts addresses or CIDRs to canonical /32 or /128 CIDRs, skipping malformed entries and duplicates. */
export function hostNets(...lists: readonly (readonly string[])[]): readonly string[] {
  const out: string[] = [];
  for (const list of lists)
    for (const text of list) {
      const slash = text.indexOf("/");
      const address = parseAddress(slash < 0 ? text : text.slice(0, slash));
      if (address === undefined) continue;
      // A valid IPv4 address has only one spelling, so it needs no reformatting.
      const isCanonical =
        address.family === 4 && text.length === slash + 3 && text.endsWith("/32") && !text.includes(":");
      const canonical = isCanonical ? text : formatCidr(cidrOf(address));
      // Reuse the input string if it is already canonical, to save memory.
      out.push(text === canonical ? text : canonical);
    }
  if (out.length > 1) return [...new Set(out)];
  // Copy the array to release its spare capacity, because it is retained for every endpoint in the cluster.
  return out.length === 0 ? NO_NETS : out.slice();
}

/** Returns the address of a /32 or /128 CIDR. */
export function addressOfNet(net: string): string {
  return net.slice(0, net.indexOf("/"));
}

/** Returns a workload endpoint's addresses as canonical /32 or /128 CIDRs. */
export function workloadNets(endpoint: WorkloadEndpoint | undefined): readonly string[] {
  return hostNets(endpoint?.ipv4_nets ?? NO_NETS, endpoint?.ipv6_nets ?? NO_NETS);
}

/** Returns canonical, masked CIDRs, splitting a /0 into two /1s. Skips malformed entries and duplicates. */
export function maskedNets(list: readonly string[]): readonly string[] {
  const out = new Set<string>();
  for (const text of list) {
    const cidr = canonicalCidr(text);
    if (cidr?.endsWith("/0")) for (const half of HALVES[cidr.includes(":") ? 6 : 4]) out.add(half);
    else if (cidr !== undefined) out.add(cidr);
  }
  return out.size === 0 ? NO_NETS : [...out];
}

/**
 * Returns the members that a Node adds to the IP set of a `nodes` peer. Only the local node adds
 * {@link LOCAL_NODE_MEMBER}, whatever addresses another Node reports.
 */
export function nodeNets(node: NodeResource, isLocal = false): readonly string[] {
  const nets = hostNets(allNodeAddresses(node)).filter((net) => net !== LOCAL_NODE_MEMBER);
  return isLocal ? [...nets, LOCAL_NODE_MEMBER] : nets.slice();
}
