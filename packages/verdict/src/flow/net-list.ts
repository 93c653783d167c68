import {
  type Address,
  type Cidr,
  type Family,
  inDisjointCidrs,
  maskCidr,
  outermostCidrs,
  parseCidr,
} from "@bulrush/ip";

/** The networks of one IP family. */
export interface FamilyNets {
  /** Disjoint and in ascending order. A trie of them would need about three times the memory. */
  readonly cidrs: Cidr[];
  readonly isEverything: boolean;
}

/** A list of networks, indexed by IP family. A family is absent if the list has none of its networks. */
type NetList = { [F in Family]?: FamilyNets } & {
  readonly text: string;
  /** The first entry that is not a CIDR. Such entries are in no family. */
  readonly malformed: string | undefined;
};

/**
 * A rule can list thousands of networks. It is rendered for each IP family, and matched against every tracked connection.
 * Rules are immutable.
 */
const cache = new WeakMap<readonly string[], NetList>();

/** Returns the index of a list of CIDRs, which must not change afterward. `text` joins them with commas. */
export function netList(nets: readonly string[]): NetList {
  const cached = cache.get(nets);
  if (cached !== undefined) return cached;
  const masked: Cidr[] = [];
  let malformed: string | undefined;
  for (const net of nets) {
    const cidr = parseCidr(net);
    if (cidr === undefined) malformed ??= net;
    else masked.push(maskCidr(cidr));
  }
  const list: NetList = { text: nets.join(", "), malformed };
  for (const cidr of outermostCidrs(masked)) {
    // A /0 contains all other networks of its family, so it is the only one.
    const ofFamily = (list[cidr.family] ??= { cidrs: [], isEverything: cidr.prefixLength === 0 });
    ofFamily.cidrs.push(cidr);
  }
  cache.set(nets, list);
  return list;
}

/** Returns true if the address is known and in one of the CIDRs. */
export function inNets(nets: readonly string[], address: Address | undefined): boolean {
  if (address === undefined) return false;
  const ofFamily = netList(nets)[address.family];
  return ofFamily !== undefined && inDisjointCidrs(ofFamily.cidrs, address);
}
