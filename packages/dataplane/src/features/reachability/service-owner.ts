import { compareStrings, sha224 } from "@bulrush/base";

/** Returns a 32-bit hash of a host name or address. */
export function hashOf(text: string): number {
  return Buffer.from(sha224(text)).readUInt32BE(0);
}

/**
 * Returns the host that replies to ARP and NDP for a Service address, chosen by rendezvous hashing, or `undefined` if
 * there are no hosts. Every host computes the same result, and adding or removing a host moves only that host's
 * addresses.
 *
 * @param hosts Host names with their {@link hashOf} values.
 */
export function ownerOf(address: string, hosts: Iterable<readonly [name: string, hash: number]>): string | undefined {
  const hash = hashOf(address);
  let owner: string | undefined;
  let highest = -1;
  for (const [name, hostHash] of hosts) {
    const weight = mixBits(hostHash ^ hash);
    if (weight < highest || (weight === highest && compareStrings(name, owner ?? "") < 0)) continue;
    owner = name;
    highest = weight;
  }
  return owner;
}

/** Mixes the bits of a 32-bit value with the MurmurHash3 finalizer (public domain). */
function mixBits(value: number): number {
  let bits = value;
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
