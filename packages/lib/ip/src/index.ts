export {
  type Address,
  addressBytes,
  addressFromBytes,
  canonicalAddress,
  canonicalAddresses,
  compareAddresses,
  type Family,
  familyOf,
  formatAddress,
  parseAddress,
  parseIPv4,
} from "./address.ts";
export {
  areWithin,
  canonicalCidr,
  type Cidr,
  cidrOf,
  compareCidrs,
  containsAddress,
  containsCidr,
  formatCidr,
  inDisjointCidrs,
  isHostCidr,
  isMasked,
  lastAddress,
  maskCidr,
  maxPrefixLength,
  outermostCidrs,
  parseCidr,
  subtractCidrs,
} from "./cidr.ts";
export { CidrTrie } from "./cidr-trie.ts";
export { OverlapCover } from "./overlap-cover.ts";
export { PrefixLengths } from "./prefix-lengths.ts";
export { NOT_PUBLIC, siteOf } from "./sites.ts";
