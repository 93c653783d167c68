import { ETHERTYPE, ETHERTYPE_OFFSET, readUint16, PAYLOAD_OFFSET } from "./ethernet.ts";

/** Frame offsets of the sender and target IPv4 addresses in an ARP packet (RFC 826). */
const SENDER_OFFSET = PAYLOAD_OFFSET + 14;
const TARGET_OFFSET = PAYLOAD_OFFSET + 24;
const ADDRESS_BYTES = 4;

/**
 * Returns true for a gratuitous ARP (RFC 5227) or any RARP frame (RFC 903). A VM or its hypervisor sends these frames
 * to announce the VM's new location after a live migration.
 */
export function isAnnouncement(frame: Uint8Array): boolean {
  const type = readUint16(frame, ETHERTYPE_OFFSET);
  if (type === ETHERTYPE.rarp) return true;
  if (type !== ETHERTYPE.arp || frame.length < TARGET_OFFSET + ADDRESS_BYTES) return false;
  let isUnspecified = true;
  for (let i = 0; i < ADDRESS_BYTES; i++) {
    if (frame[SENDER_OFFSET + i] !== frame[TARGET_OFFSET + i]) return false;
    isUnspecified &&= frame[SENDER_OFFSET + i] === 0;
  }
  return !isUnspecified;
}
