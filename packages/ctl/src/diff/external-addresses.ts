import { type Address, type Cidr, formatAddress, parseAddress } from "@bulrush/ip";
import type { AddressTraits } from "./address-traits.ts";

/** An address that belongs to no endpoint and represents all addresses that rules treat identically. */
export interface ExternalAddress {
  readonly address: string;
  /**
   * The smallest CIDR in any rule or IP set that contains the address. Absent if there is none, or if a rule or IP set
   * lists the address individually.
   */
  readonly network?: string;
  /** Whether the address represents all addresses that no rule or IP set mentions. */
  readonly isUnmatched: boolean;
}

/**
 * Candidates for an address that no rule or IP set mentions: documentation ranges (RFC 5737, RFC 3849), then a public
 * address.
 */
const UNMATCHED_CANDIDATES = [
  ["203.0.113.7", "198.51.100.7", "192.0.2.7", "8.8.8.8"],
  ["2001:db8::7", "2001:db8:ffff::7", "2620:fe::fe"],
];

/**
 * Returns a representative non-endpoint address for each distinct combination of matching CIDRs and IP sets. CIDRs are
 * nested or disjoint, so every such range starts or ends at a CIDR boundary and probing the boundaries is enough.
 */
export function externalAddresses(
  traits: AddressTraits,
  isKnown: (address: string) => boolean,
): readonly ExternalAddress[] {
  const found = new Map<string, ExternalAddress>();
  const addCandidate = (address: Address): void => {
    const text = formatAddress(address);
    const key = `${address.family} ${traits.keyOf(address)}`;
    if (found.has(key) || isKnown(text)) return;
    const network = traits.smallestNetwork(address);
    found.set(key, { address: text, isUnmatched: false, ...(network !== undefined && { network }) });
  };
  for (const candidates of UNMATCHED_CANDIDATES) {
    const free = candidates
      .map((text) => parseAddress(text))
      .find((address) => address !== undefined && traits.keyOf(address) === "" && !isKnown(formatAddress(address)));
    if (free !== undefined) found.set(`${free.family} `, { address: formatAddress(free), isUnmatched: true });
  }
  for (const text of traits.addresses) {
    const address = parseAddress(text);
    if (address !== undefined) addCandidate(address);
  }
  for (const cidr of traits.networks) for (const edge of boundaryAddresses(cidr)) addCandidate(edge);
  return [...found.values()];
}

/**
 * Returns the addresses at and just outside a CIDR's boundaries. Includes a few adjacent addresses, in case a boundary
 * address belongs to an endpoint.
 */
function boundaryAddresses(cidr: Cidr): readonly Address[] {
  const { family } = cidr;
  const bits = family === 4 ? 32 : 128;
  const size = 1n << BigInt(bits - cidr.prefixLength);
  const first = (toNumber(cidr.words) / size) * size;
  const last = first + size - 1n;
  return [first, first + 1n, first + 2n, last, last - 1n, first - 1n, last + 1n]
    .filter((number) => number >= 0n && number < 1n << BigInt(bits))
    .map((number) => ({ family, words: toWords(number, bits / 32) }));
}

function toNumber(words: readonly number[]): bigint {
  return words.reduce((sum, word) => (sum << 32n) | BigInt(word >>> 0), 0n);
}

function toWords(number: bigint, count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => Number((number >> BigInt(32 * (count - 1 - i))) & 0xffff_ffffn));
}
