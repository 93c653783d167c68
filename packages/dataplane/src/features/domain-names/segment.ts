import { formatAddress } from "@bulrush/ip";

/** A UDP datagram or TCP segment. */
export interface Segment {
  readonly source: string;
  readonly destination: string;
  readonly sourcePort: number;
  readonly destinationPort: number;
  /** Present for TCP. `sequence` is the sequence number of the first payload byte. */
  readonly tcp?: { readonly sequence: number; readonly isSyn: boolean; readonly isReset: boolean };
  readonly payload: Buffer;
}

const TCP = 6;
const UDP = 17;
const TCP_SYN = 0x02;
const TCP_RST = 0x04;

/**
 * Parses an IP packet. Returns `undefined` for a truncated packet, a fragment, a packet with IPv6 extension headers, or
 * a protocol other than UDP and TCP. The payload shares the packet's memory.
 */
export function parseSegment(bytes: Uint8Array): Segment | undefined {
  const ip = parseIp(Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  if (ip === undefined || ip.body.length < 8) return undefined;
  const { body, destination, protocol, source } = ip;
  const sourcePort = body.readUInt16BE(0);
  const destinationPort = body.readUInt16BE(2);
  if (protocol === UDP) {
    if (body.readUInt16BE(4) !== body.length) return undefined;
    return { source, destination, sourcePort, destinationPort, payload: body.subarray(8) };
  }
  if (protocol !== TCP || body.length < 20) return undefined;
  const headerBytes = (body.readUInt8(12) >> 4) * 4;
  if (headerBytes < 20 || headerBytes > body.length) return undefined;
  const flags = body.readUInt8(13);
  const isSyn = (flags & TCP_SYN) !== 0;
  const tcp = { sequence: (body.readUInt32BE(4) + Number(isSyn)) >>> 0, isSyn, isReset: (flags & TCP_RST) !== 0 };
  return { source, destination, sourcePort, destinationPort, tcp, payload: body.subarray(headerBytes) };
}

function parseIp(packet: Buffer): { source: string; destination: string; protocol: number; body: Buffer } | undefined {
  if (packet.length < 20) return undefined;
  const family = packet.readUInt8(0) >> 4;
  if (family !== 4 && family !== 6) return undefined;
  const start = family === 4 ? (packet.readUInt8(0) & 0xf) * 4 : 40;
  const end = family === 4 ? packet.readUInt16BE(2) : 40 + packet.readUInt16BE(4);
  const isFragment = family === 4 && (packet.readUInt16BE(6) & 0x3fff) !== 0;
  if (start < 20 || start > end || end > packet.length || isFragment) return undefined;
  const offsets = family === 4 ? [0] : [0, 4, 8, 12];
  const addressAt = (at: number): string =>
    formatAddress({ family, words: offsets.map((offset) => packet.readUInt32BE(at + offset)) });
  return {
    source: addressAt(family === 4 ? 12 : 8),
    destination: addressAt(family === 4 ? 16 : 24),
    protocol: packet.readUInt8(family === 4 ? 9 : 6),
    body: packet.subarray(start, end),
  };
}
