/** Turns observed addresses into a list of networks that a person can review. */
import { type Cidr, compareCidrs, containsCidr, formatCidr, maskCidr, outermostCidrs, parseCidr } from "@bulrush/ip";

/** A rule lists up to this many addresses or ephemeral ports before it is widened. */
export const MAX_LISTED = 16;

const NOT_PUBLIC = parseNetworks([
  "10.0.0.0/8",
  "100.64.0.0/10",
  "169.254.0.0/16",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "fc00::/7",
  "fe80::/10",
]);
const SUBNET = { 4: 24, 6: 64 };
const SITE = { 4: 16, 6: 48 };

export interface Block {
  readonly cidr: Cidr;
  readonly except?: readonly Cidr[];
}

/** Parses addresses and CIDRs, and leaves out invalid ones. */
export function parseNetworks(texts: Iterable<string>): Cidr[] {
  return [...new Set(texts)].flatMap((text) => parseCidr(text) ?? []);
}

export function blockContains({ cidr, except = [] }: Block, address: Cidr): boolean {
  return containsCidr(cidr, address) && !except.some((hole) => containsCidr(hole, address));
}

export function blockText({ cidr, except }: Block): string {
  return except === undefined ? formatCidr(cidr) : `all public IPv${cidr.family} addresses`;
}

/**
 * Returns a function that covers addresses of one family: with themselves if they are few, else with their subnets, and
 * else with their private sites and the internet.
 *
 * @param pods Addresses and networks of pods. No widened block reaches into a site that has one.
 */
export function addressCover(pods: readonly Cidr[]): (addresses: readonly Cidr[]) => Block[] {
  const podSites = outermostCidrs(pods.map((cidr) => enclosing(cidr, SITE)));
  const internal = outermostCidrs([...NOT_PUBLIC, ...podSites]);
  const widen = (cidrs: readonly Cidr[], size: typeof SITE): Cidr[] => {
    if (cidrs.length <= MAX_LISTED) return [...cidrs];
    const groups = Map.groupBy(cidrs, (cidr) => formatCidr(enclosing(cidr, size)));
    return [...groups].flatMap(([network, members]) =>
      members.length === 1 || members.some((cidr) => isWithin(podSites, cidr)) ? members : parseNetworks([network]),
    );
  };
  return (addresses) => {
    const { inside = [], outside = [] } = Object.groupBy(addresses.toSorted(compareCidrs), (cidr) =>
      isWithin(internal, cidr) ? "inside" : "outside",
    );
    const blocks = widen(widen(inside, SUBNET), SITE).map((cidr) => ({ cidr }));
    const subnets = widen(outside, SUBNET);
    const excess = subnets[MAX_LISTED];
    if (excess === undefined) return [...blocks, ...subnets.map((cidr) => ({ cidr }))];
    const except = internal.filter(({ family }) => family === excess.family);
    return [...blocks, { cidr: maskCidr({ ...excess, prefixLength: 0 }), except }];
  };
}

function enclosing(cidr: Cidr, size: typeof SITE): Cidr {
  return maskCidr({ ...cidr, prefixLength: Math.min(cidr.prefixLength, size[cidr.family]) });
}

function isWithin(networks: readonly Cidr[], cidr: Cidr): boolean {
  return networks.some((network) => containsCidr(network, cidr));
}
