import { type Address, compareAddresses, type Family, formatAddress, parseAddress } from "./address.ts";

/** An IP address with a prefix length. Host bits may be set; {@link maskCidr} clears them. */
export interface Cidr extends Address {
  /** The prefix length in bits: 0 to 32 for IPv4, 0 to 128 for IPv6. */
  readonly prefixLength: number;
}

/** Returns the address size in bits: 32 for IPv4, 128 for IPv6. */
export function maxPrefixLength(family: Family): number {
  return family === 4 ? 32 : 128;
}

function wordMask(prefixLength: number, index: number): number {
  const bits = Math.min(32, Math.max(0, prefixLength - index * 32));
  return bits === 0 ? 0 : (0xffffffff << (32 - bits)) >>> 0;
}

/**
 * Parses `address/length`, or a bare address as a /32 or /128. Returns undefined if the text is invalid. Host bits are
 * preserved; see {@link maskCidr} and {@link isMasked}.
 */
export function parseCidr(text: string): Cidr | undefined {
  const slash = text.indexOf("/");
  const address = parseAddress(slash < 0 ? text : text.slice(0, slash));
  if (address === undefined) return undefined;
  // Reject CIDRs such as "::ffff:10.0.0.0/104", which would combine an IPv4 address with an IPv6 prefix length.
  if (slash >= 0 && address.family === 4 && text.includes(":")) return undefined;
  if (slash < 0) return cidrOf(address);
  const digits = text.slice(slash + 1);
  const prefixLength = Number(digits);
  if (!/^(?:0|[1-9]\d{0,2})$/.test(digits) || prefixLength > maxPrefixLength(address.family)) return undefined;
  return { family: address.family, words: address.words, prefixLength };
}

/** Returns the CIDR with its host bits cleared. */
export function maskCidr(cidr: Cidr): Cidr {
  if (isMasked(cidr)) return cidr;
  const { family, words, prefixLength } = cidr;
  return { family, words: words.map((word, i) => (word & wordMask(prefixLength, i)) >>> 0), prefixLength };
}

/** Returns whether all host bits of a CIDR are zero. */
export function isMasked(cidr: Cidr): boolean {
  return cidr.words.every((word, i) => (word & wordMask(cidr.prefixLength, i)) >>> 0 === word);
}

/** Formats a CIDR as `address/length` without clearing its host bits. */
export function formatCidr(cidr: Cidr): string {
  return `${formatAddress(cidr)}/${cidr.prefixLength}`;
}

/** Returns the /32 or /128 CIDR of an address. */
export function cidrOf(address: Address): Cidr {
  return { family: address.family, words: address.words, prefixLength: maxPrefixLength(address.family) };
}

/** Returns whether a CIDR covers exactly one address. */
export function isHostCidr(cidr: Cidr): boolean {
  return cidr.prefixLength === maxPrefixLength(cidr.family);
}

/** Returns whether a CIDR contains an address. Returns false if their IP families differ. */
export function containsAddress(cidr: Cidr, address: Address): boolean {
  if (cidr.family !== address.family) return false;
  for (let i = 0, bits = cidr.prefixLength; bits > 0; i++, bits -= 32)
    if (Math.clz32((cidr.words[i] ?? 0) ^ (address.words[i] ?? 0)) < Math.min(bits, 32)) return false;
  return true;
}

/** Returns whether the CIDR `outer` contains or equals `inner`. */
export function containsCidr(outer: Cidr, inner: Cidr): boolean {
  return outer.prefixLength <= inner.prefixLength && containsAddress(outer, inner);
}

/** Returns the highest address in a CIDR. */
export function lastAddress(cidr: Cidr): Address {
  return { family: cidr.family, words: cidr.words.map((word, i) => (word | ~wordMask(cidr.prefixLength, i)) >>> 0) };
}

/** Returns the fewest CIDRs that cover `cidr` except for `holes`, in ascending order. */
export function subtractCidrs(cidr: Cidr, holes: readonly Cidr[]): Cidr[] {
  if (holes.some((hole) => containsCidr(hole, cidr))) return [];
  const inner = holes.filter((hole) => containsCidr(cidr, hole));
  if (inner.length === 0) return [maskCidr(cidr)];
  const prefixLength = cidr.prefixLength + 1;
  return [maskCidr(cidr), lastAddress(cidr)].flatMap((end) => subtractCidrs(maskCidr({ ...end, prefixLength }), inner));
}

/** Compares CIDRs by address and then by prefix length, shortest first. */
export function compareCidrs(a: Cidr, b: Cidr): number {
  return compareAddresses(a, b) || a.prefixLength - b.prefixLength;
}

/** Returns the CIDRs that no other one contains, in ascending order. */
export function outermostCidrs(cidrs: readonly Cidr[]): Cidr[] {
  const disjoint: Cidr[] = [];
  for (const cidr of cidrs.toSorted(compareCidrs)) {
    const last = disjoint.at(-1);
    if (last === undefined || !containsCidr(last, cidr)) disjoint.push(cidr);
  }
  return disjoint;
}

/** Returns whether an address is in one of the CIDRs that {@link outermostCidrs} returned for masked CIDRs. */
export function inDisjointCidrs(cidrs: readonly Cidr[], address: Address): boolean {
  let low = 0;
  let high = cidrs.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const cidr = cidrs[middle] as Cidr;
    if (containsAddress(cidr, address)) return true;
    if (compareAddresses(cidr, address) < 0) low = middle + 1;
    else high = middle;
  }
  return false;
}

/** Returns the canonical text of a CIDR with its host bits cleared, or undefined if the text is invalid. */
export function canonicalCidr(text: string): string | undefined {
  const cidr = parseCidr(text);
  // A valid IPv4 network has only one spelling. Reusing it saves a string for every entry of a large set.
  if (cidr?.family === 4 && text.includes("/") && isMasked(cidr)) return text;
  return cidr === undefined ? undefined : formatCidr(maskCidr(cidr));
}

/** Returns whether each address or CIDR of `nets` lies inside one of `cidrs`. Malformed text lies inside nothing. */
export function areWithin(nets: readonly string[], cidrs: readonly string[]): boolean {
  const outer = cidrs.flatMap((text) => parseCidr(text) ?? []);
  return nets.every((text) => {
    const inner = parseCidr(text);
    return inner !== undefined && outer.some((cidr) => containsCidr(cidr, inner));
  });
}
