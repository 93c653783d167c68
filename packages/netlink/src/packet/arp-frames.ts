import { ETHERTYPE, readUint16 } from "./ethernet.ts";

/** Size of an Ethernet header plus an IPv4 ARP packet (RFC 826). */
const FRAME_BYTES = 42;
const BROADCAST = new Uint8Array(6).fill(0xff);
/** The ARP header's hardware type, protocol type and address lengths for IPv4 over Ethernet. */
const ADDRESS_TYPES = [0, 1, 8, 0, 6, 4] as const;
const REQUEST = 1;
const REPLY = 2;
const MAC_BYTES = 6;
const IPV4_BYTES = 4;
const OFFSET = {
  destination: 0,
  source: 6,
  type: 12,
  addressTypes: 14,
  operation: 20,
  senderMac: 22,
  sender: 28,
  targetMac: 32,
  target: 38,
};

/** A parsed ARP request. The fields are copied out of the frame. */
export interface ArpQuery {
  readonly target: Uint8Array;
  readonly sender: Uint8Array;
  readonly senderMac: Uint8Array;
}

/**
 * Parses an ARP request or probe (RFC 5227). Returns `undefined` for other frames, including gratuitous ARP and
 * requests with a multicast sender MAC address.
 */
export function readArpQuery(frame: Uint8Array): ArpQuery | undefined {
  if (frame.length < FRAME_BYTES || readUint16(frame, OFFSET.type) !== ETHERTYPE.arp) return undefined;
  if (
    ADDRESS_TYPES.some((byte, i) => frame[OFFSET.addressTypes + i] !== byte) ||
    readUint16(frame, OFFSET.operation) !== REQUEST
  )
    return undefined;
  const query = {
    target: frame.slice(OFFSET.target, OFFSET.target + IPV4_BYTES),
    sender: frame.slice(OFFSET.sender, OFFSET.sender + IPV4_BYTES),
    senderMac: frame.slice(OFFSET.senderMac, OFFSET.senderMac + MAC_BYTES),
  };
  const isMulticast = ((query.senderMac[0] ?? 0) & 1) !== 0;
  return isMulticast || query.target.every((byte, i) => byte === query.sender[i]) ? undefined : query;
}

/** Builds a unicast ARP reply that maps the requested address to `mac`. */
export function arpReply(mac: Uint8Array, { sender, senderMac, target }: ArpQuery): Uint8Array {
  return arpFrame(senderMac, mac, { operation: REPLY, sender: target, targetMac: senderMac, target: sender });
}

/** Builds a gratuitous ARP broadcast that maps `address` to `mac` (RFC 5227, section 2.3). */
export function arpAnnouncement(mac: Uint8Array, address: Uint8Array): Uint8Array {
  return arpFrame(BROADCAST, mac, {
    operation: REQUEST,
    sender: address,
    targetMac: new Uint8Array(MAC_BYTES),
    target: address,
  });
}

interface ArpFields {
  readonly operation: number;
  readonly sender: Uint8Array;
  readonly targetMac: Uint8Array;
  readonly target: Uint8Array;
}

function arpFrame(destination: Uint8Array, mac: Uint8Array, fields: ArpFields): Uint8Array {
  const frame = new Uint8Array(FRAME_BYTES);
  frame.set(destination, OFFSET.destination);
  frame.set(mac, OFFSET.source);
  frame.set([ETHERTYPE.arp >> 8, ETHERTYPE.arp & 0xff], OFFSET.type);
  frame.set(ADDRESS_TYPES, OFFSET.addressTypes);
  frame.set([0, fields.operation], OFFSET.operation);
  frame.set(mac, OFFSET.senderMac);
  frame.set(fields.sender, OFFSET.sender);
  frame.set(fields.targetMac, OFFSET.targetMac);
  frame.set(fields.target, OFFSET.target);
  return frame;
}
