/** Turns observed addresses into a list of networks that a person can review. */
import {
  type Cidr,
  containsCidr,
  formatCidr,
  isHostCidr,
  maskCidr,
  NOT_PUBLIC,
  outermostCidrs,
  parseCidr,
  siteOf,
} from "@bulrush/ip";

/**
 * A rule lists up to this many addresses before they are widened to networks. If a rule has more ports above 1023,
 * even frequently used ones can be merged into a range.
 */
export const MAX_LISTED = 16;

export interface NetworkBlock {
  readonly cidr: Cidr;
  readonly except?: readonly Cidr[];
}

/** Parses addresses and CIDRs, and leaves out invalid ones. */
export function parseNetworks(texts: Iterable<string>): Cidr[] {
  return [...new Set(texts)].flatMap((text) => parseCidr(text) ?? []);
}

export function blockContains({ cidr, except = [] }: NetworkBlock, address: Cidr): boolean {
  return containsCidr(cidr, address) && !except.some((hole) => containsCidr(hole, address));
}

/**
 * Returns the subnets that a new node is likely to join. A family has none if one of its subnets may hold pods, as on EKS.
 *
 * @param nodes The nodes' addresses, or their subnets if the Nodes state them. Otherwise, a /24 or /64 is assumed.
 * @param pods Addresses and networks of pods.
 */
export function nodeSubnets(nodes: readonly Cidr[], pods: readonly Cidr[]): Cidr[] {
  const unsafe = nodes.filter((node) => {
    if (isHostCidr(node) && node.family === 4 && !isInNetworks(NOT_PUBLIC, node)) return true;
    // The real subnet may be larger than an assumed one, and a pod may get any of its addresses.
    const reach = isHostCidr(node) ? siteOf(node) : node;
    return pods.some((pod) => containsCidr(reach, pod) || containsCidr(pod, reach));
  });
  const families = new Set(unsafe.map(({ family }) => family));
  const safe = nodes.filter(({ family }) => !families.has(family));
  return outermostCidrs(safe.map((node) => (isHostCidr(node) ? subnetOf(node) : node)));
}

/**
 * Returns ranges that hold every present and future node and its tunnels: the private ranges that the cluster uses, or
 * a whole IP family in which it has a public address. A node pool may join from any subnet of such a range.
 *
 * @param used Addresses and networks of nodes and pods. If there are none, the result has every private range.
 */
export function draftClusterRanges(used: readonly Cidr[]): Cidr[] {
  if (used.length === 0) return [...NOT_PUBLIC];
  const rangeOf = (cidr: Cidr): Cidr =>
    NOT_PUBLIC.find((range) => containsCidr(range, cidr)) ?? maskCidr({ ...cidr, prefixLength: 0 });
  return outermostCidrs(used.map(rangeOf));
}

/**
 * Returns a function that covers addresses of one family: with themselves if they are few, else with their subnets, and
 * else with their private sites and the internet.
 *
 * @param pods Addresses and networks of pods. No widened block reaches into a site that has one.
 */
export function addressCover(pods: readonly Cidr[]): (addresses: readonly Cidr[]) => NetworkBlock[] {
  const podSites = outermostCidrs(pods.map(siteOf));
  const internal = outermostCidrs([...NOT_PUBLIC, ...podSites]);
  const widen = (cidrs: readonly Cidr[], enclosing: typeof siteOf): Cidr[] => {
    if (cidrs.length <= MAX_LISTED) return [...cidrs];
    const groups = Map.groupBy(cidrs, (cidr) => formatCidr(enclosing(cidr)));
    return [...groups].flatMap(([network, members]) => {
      const canWiden = members.length > 1 && !members.some((cidr) => isInNetworks(podSites, cidr));
      return canWiden ? parseNetworks([network]) : members;
    });
  };
  return (addresses) => {
    const { inside = [], outside = [] } = Object.groupBy(outermostCidrs(addresses), (cidr) =>
      isInNetworks(internal, cidr) ? "inside" : "outside",
    );
    const internalSubnets = widen(inside, subnetOf);
    const internalBlocks = widen(internalSubnets, siteOf).map((cidr) => ({ cidr }));
    const publicSubnets = widen(outside, subnetOf);
    const firstOverLimit = publicSubnets[MAX_LISTED];
    if (firstOverLimit === undefined) return [...internalBlocks, ...publicSubnets.map((cidr) => ({ cidr }))];
    const internet = {
      cidr: maskCidr({ ...firstOverLimit, prefixLength: 0 }),
      except: internal.filter(({ family }) => family === firstOverLimit.family),
    };
    return [...internalBlocks, internet];
  };
}

function subnetOf(cidr: Cidr): Cidr {
  return maskCidr({ ...cidr, prefixLength: Math.min(cidr.prefixLength, cidr.family === 4 ? 24 : 64) });
}

export function isInNetworks(networks: readonly Cidr[], cidr: Cidr): boolean {
  return networks.some((network) => containsCidr(network, cidr));
}
