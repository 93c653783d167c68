import { formatAddress } from "@bulrush/ip";
import type { LogPacket } from "./log-packet.ts";

type Transport = Pick<LogPacket, "sourcePort" | "destinationPort" | "isSyn" | "icmp">;
type Headers = Pick<LogPacket, "source" | "destination" | "protocol"> & Transport;

/** IANA protocol numbers. */
const ICMP = 1;
const TCP = 6;
const ICMPV6 = 58;
/** The offset of the flags in a TCP header, and the SYN flag (RFC 9293, section 3.1). */
const TCP_FLAGS = 13;
const SYN = 0x02;
/** Protocols whose header starts with the source and destination ports: TCP, UDP, DCCP, SCTP and UDP-Lite. */
const WITH_PORTS: ReadonlySet<number> = new Set([6, 17, 33, 132, 136]);
/**
 * IPv6 extension headers whose length is in 8-byte units: hop-by-hop, routing, destination options, mobility, HIP and
 * shim6 (RFC 8200, RFC 7045).
 */
const EXTENSIONS: ReadonlySet<number> = new Set([0, 43, 60, 135, 139, 140]);
const FRAGMENT = 44;
/** The IPsec authentication header, whose length is in 4-byte units (RFC 4302). */
const AUTHENTICATION = 51;
/** Maximum number of IPv6 extension headers to parse in one packet. */
const MAX_EXTENSIONS = 8;

/** Parses the headers of a possibly truncated IP packet. Returns `undefined` if there is no complete IP header. */
export function readHeaders(bytes: Uint8Array): Headers | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 1) return undefined;
  const version = view.getUint8(0) >> 4;
  if (version === 4) return readIpv4(view);
  return version === 6 ? readIpv6(view) : undefined;
}

/** Parses an IPv4 header (RFC 791, section 3.1). */
function readIpv4(view: DataView): Headers | undefined {
  if (view.byteLength < 20) return undefined;
  const headerBytes = (view.getUint8(0) & 0xf) * 4;
  const protocol = view.getUint8(9);
  const isFirstFragment = (view.getUint16(6) & 0x1fff) === 0;
  return {
    source: formatAddress({ family: 4, words: [view.getUint32(12)] }),
    destination: formatAddress({ family: 4, words: [view.getUint32(16)] }),
    protocol,
    ...(isFirstFragment && headerBytes >= 20 ? readTransport(view, headerBytes, protocol) : {}),
  };
}

/** Parses an IPv6 header (RFC 8200, section 3) and skips its extension headers. */
function readIpv6(view: DataView): Headers | undefined {
  if (view.byteLength < 40) return undefined;
  let protocol = view.getUint8(6);
  let offset = 40;
  let isFirstFragment = true;
  for (let i = 0; i < MAX_EXTENSIONS && offset + 8 <= view.byteLength; i++) {
    if (protocol === FRAGMENT) isFirstFragment = (view.getUint16(offset + 2) & 0xfff8) === 0;
    else if (protocol !== AUTHENTICATION && !EXTENSIONS.has(protocol)) break;
    const units = view.getUint8(offset + 1);
    const bytes = protocol === FRAGMENT ? 8 : protocol === AUTHENTICATION ? (units + 2) * 4 : (units + 1) * 8;
    protocol = view.getUint8(offset);
    offset += bytes;
    // A non-initial fragment has only payload after its fragment header.
    if (!isFirstFragment) break;
  }
  const words = (start: number): number[] => [0, 4, 8, 12].map((step) => view.getUint32(start + step));
  return {
    source: formatAddress({ family: 6, words: words(8) }),
    destination: formatAddress({ family: 6, words: words(24) }),
    protocol,
    ...(isFirstFragment ? readTransport(view, offset, protocol) : {}),
  };
}

function readTransport(view: DataView, offset: number, protocol: number): Transport {
  if (WITH_PORTS.has(protocol) && offset + 4 <= view.byteLength) {
    const ports = { sourcePort: view.getUint16(offset), destinationPort: view.getUint16(offset + 2) };
    const hasFlags = protocol === TCP && offset + TCP_FLAGS < view.byteLength;
    return hasFlags ? { ...ports, isSyn: (view.getUint8(offset + TCP_FLAGS) & SYN) !== 0 } : ports;
  }
  if ((protocol === ICMP || protocol === ICMPV6) && offset + 2 <= view.byteLength)
    return { icmp: { type: view.getUint8(offset), code: view.getUint8(offset + 1) } };
  return {};
}
