import { ETHERTYPE, readUint16 } from "./ethernet.ts";

/** Frame sizes of a neighbor solicitation without options and an advertisement with one option (RFC 4861). */
const SOLICITATION_BYTES = 14 + 40 + 24;
const ADVERTISEMENT_BYTES = SOLICITATION_BYTES + 8;
const OFFSET = {
  destinationMac: 0,
  sourceMac: 6,
  type: 12,
  ip: 14,
  payloadLength: 18,
  nextHeader: 20,
  hopLimit: 21,
  source: 22,
  destination: 38,
  icmp: 54,
  checksum: 56,
  flags: 58,
  target: 62,
  option: 78,
} as const;
const ICMPV6 = 58;
const SOLICITATION = 135;
const ADVERTISEMENT = 136;
/** NDP requires a hop limit of 255, which proves that no router forwarded the packet (RFC 4861, section 7.1). */
const HOP_LIMIT = 255;
const FLAG = { solicited: 0x40, override: 0x20 } as const;
const OPTION_TARGET_MAC = 2;
const ADDRESS_BYTES = 16;
const MAC_BYTES = 6;
const ALL_NODES = new Uint8Array([0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
const SOLICITED_NODE = [0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff] as const;

/** A parsed neighbor solicitation. The fields are copied out of the frame. */
export interface NdpQuery {
  readonly target: Uint8Array;
  /** Source IPv6 address. All zeros in a duplicate address detection probe (RFC 4862, section 5.4). */
  readonly source: Uint8Array;
  readonly sourceMac: Uint8Array;
}

/** Returns the solicited-node multicast address for an IPv6 address (RFC 4291, section 2.7.1). */
export function solicitedNodeGroup(address: Uint8Array): Uint8Array {
  return new Uint8Array([...SOLICITED_NODE, ...address.subarray(13, ADDRESS_BYTES)]);
}

/** Parses a neighbor solicitation. Returns `undefined` for other or invalid frames (RFC 4861, section 7.1.1). */
export function readNdpQuery(frame: Uint8Array): NdpQuery | undefined {
  if (frame.length < SOLICITATION_BYTES || readUint16(frame, OFFSET.type) !== ETHERTYPE.ipv6) return undefined;
  const [hopLimit, nextHeader, type, code] = [
    frame[OFFSET.hopLimit],
    frame[OFFSET.nextHeader],
    frame[OFFSET.icmp],
    frame[OFFSET.icmp + 1],
  ];
  if (nextHeader !== ICMPV6 || hopLimit !== HOP_LIMIT || type !== SOLICITATION || code !== 0) return undefined;
  const length = readUint16(frame, OFFSET.payloadLength);
  if (length < SOLICITATION_BYTES - OFFSET.icmp || OFFSET.icmp + length > frame.length) return undefined;
  if (checksum(frame, length) !== 0) return undefined;
  const target = frame.slice(OFFSET.target, OFFSET.target + ADDRESS_BYTES);
  if (target[0] === 0xff) return undefined;
  return {
    target,
    source: frame.slice(OFFSET.source, OFFSET.source + ADDRESS_BYTES),
    sourceMac: frame.slice(OFFSET.sourceMac, OFFSET.sourceMac + MAC_BYTES),
  };
}

/** Builds a neighbor advertisement that maps the target to `mac`. It is unicast unless the source is unspecified. */
export function ndpReply(mac: Uint8Array, from: Uint8Array, { source, sourceMac, target }: NdpQuery): Uint8Array {
  if (source.every((byte) => byte === 0)) return ndpAnnouncement(mac, from, target);
  return advertisement(mac, from, {
    target,
    destination: source,
    destinationMac: sourceMac,
    flags: FLAG.solicited | FLAG.override,
  });
}

/** Builds an unsolicited neighbor advertisement with source address `from` (RFC 4861, section 7.2.6). */
export function ndpAnnouncement(mac: Uint8Array, from: Uint8Array, target: Uint8Array): Uint8Array {
  const destinationMac = new Uint8Array([0x33, 0x33, ...ALL_NODES.subarray(12)]);
  return advertisement(mac, from, { target, destination: ALL_NODES, destinationMac, flags: FLAG.override });
}

interface AdvertisementFields {
  readonly target: Uint8Array;
  readonly destination: Uint8Array;
  readonly destinationMac: Uint8Array;
  readonly flags: number;
}

function advertisement(mac: Uint8Array, from: Uint8Array, fields: AdvertisementFields): Uint8Array {
  const frame = new Uint8Array(ADVERTISEMENT_BYTES);
  const length = ADVERTISEMENT_BYTES - OFFSET.icmp;
  frame.set(fields.destinationMac, OFFSET.destinationMac);
  frame.set(mac, OFFSET.sourceMac);
  frame.set([ETHERTYPE.ipv6 >> 8, ETHERTYPE.ipv6 & 0xff, 0x60], OFFSET.type);
  frame.set([0, length, ICMPV6, HOP_LIMIT], OFFSET.payloadLength);
  frame.set(from, OFFSET.source);
  frame.set(fields.destination, OFFSET.destination);
  frame.set([ADVERTISEMENT, 0, 0, 0, fields.flags], OFFSET.icmp);
  frame.set(fields.target, OFFSET.target);
  frame.set([OPTION_TARGET_MAC, 1], OFFSET.option);
  frame.set(mac, OFFSET.option + 2);
  const sum = checksum(frame, length);
  frame.set([sum >> 8, sum & 0xff], OFFSET.checksum);
  return frame;
}

/** Computes the ICMPv6 checksum (RFC 8200, section 8.1). Returns 0 if the frame already has a valid checksum. */
function checksum(frame: Uint8Array, length: number): number {
  let sum = length + ICMPV6;
  for (let i = 0; i < 2 * ADDRESS_BYTES; i += 2) sum += readUint16(frame, OFFSET.source + i);
  for (let i = 0; i < length; i += 2)
    sum += ((frame[OFFSET.icmp + i] ?? 0) << 8) | (i + 1 < length ? (frame[OFFSET.icmp + i + 1] ?? 0) : 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
