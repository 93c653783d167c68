/** Offsets of the EtherType and the payload in an Ethernet frame (IEEE 802.3). */
export const ETHERTYPE_OFFSET = 12;
export const PAYLOAD_OFFSET = 14;

export const ETHERTYPE = { arp: 0x0806, rarp: 0x8035, ipv6: 0x86dd } as const;

/** Reads a big-endian uint16. Bytes past the end of the buffer read as zero. */
export function readUint16(bytes: Uint8Array, offset: number): number {
  return ((bytes[offset] ?? 0) << 8) | (bytes[offset + 1] ?? 0);
}
