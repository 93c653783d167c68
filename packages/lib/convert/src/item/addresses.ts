import { canonicalAddress, canonicalCidr } from "@bulrush/ip";

/** Returns the canonical text of a validated IP address. */
export function normalizeAddress(text: string): string {
  const address = canonicalAddress(text);
  if (address === undefined) throw new RangeError(`Invalid IP address "${text}"`);
  return address;
}

/** Returns a validated CIDR or address as a canonical CIDR without host bits. */
export function normalizeCidr(text: string): string {
  const cidr = canonicalCidr(text);
  if (cidr === undefined) throw new RangeError(`Invalid CIDR "${text}"`);
  return cidr;
}
