import { type Address, CidrTrie, type Family, parseCidr } from "@bulrush/ip";

/** A list of networks, indexed by IP family. A family is absent if the list has none of its networks. */
type NetList = { [F in Family]?: { readonly trie: CidrTrie<true>; isEverything: boolean } } & { readonly text: string };

/** A rule can list thousands of networks, and is matched against every tracked connection. Rules are immutable. */
const cache = new WeakMap<readonly string[], NetList>();

/** Returns the index of a list of CIDRs, which must not change afterward. `text` joins them with commas. */
export function netList(nets: readonly string[]): NetList {
  let list = cache.get(nets);
  if (list !== undefined) return list;
  cache.set(nets, (list = { text: nets.join(", ") }));
  for (const cidr of nets.flatMap((net) => parseCidr(net) ?? [])) {
    const ofFamily = (list[cidr.family] ??= { trie: new CidrTrie(), isEverything: false });
    ofFamily.trie.set(cidr, true);
    ofFamily.isEverything ||= cidr.prefixLength === 0;
  }
  return list;
}

/** Returns true if the address is known and in one of the CIDRs. */
export function inNets(nets: readonly string[], address: Address | undefined): boolean {
  return address !== undefined && netList(nets)[address.family]?.trie.lookup(address) !== undefined;
}
