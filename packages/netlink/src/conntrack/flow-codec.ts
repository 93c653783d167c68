import { addressBytes, type Family } from "@bulrush/ip";
import { align4, NLA_TYPE_MASK } from "../message/header.ts";
import { malformed } from "../message/malformed.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES } from "../message/nfgen.ts";
import type { ConntrackFlow, FlowTuple } from "./flow.ts";
import { AF_INET, AF_INET6 } from "../route/constants.ts";
import { addressText, mustAddress } from "../route/text-codec.ts";

/** Conntrack attribute types (linux/netfilter/nfnetlink_conntrack.h). */
export const CTA = {
  TUPLE_ORIG: 1,
  TUPLE_REPLY: 2,
  STATUS: 3,
  PROTOINFO: 4,
  TIMEOUT: 7,
  MARK: 8,
  ID: 12,
  ZONE: 18,
  MARK_MASK: 21,
  FILTER: 25,
} as const;
const CTA_TUPLE = { IP: 1, PROTO: 2 } as const;
const CTA_IP = { V4_SRC: 1, V4_DST: 2, V6_SRC: 3, V6_DST: 4 } as const;
const CTA_PROTO = {
  NUM: 1,
  SRC_PORT: 2,
  DST_PORT: 3,
  ICMP_TYPE: 5,
  ICMP_CODE: 6,
  ICMPV6_TYPE: 8,
  ICMPV6_CODE: 9,
} as const;
const CTA_PROTOINFO_TCP = 1;
const CTA_TCP = { STATE: 1, FLAGS_ORIGINAL: 4 } as const;
/** Values of enum tcp_conntrack (linux/netfilter/nf_conntrack_tcp.h). */
const TCP_STATE = { TIME_WAIT: 7, CLOSE: 8 } as const;
/** IP_CT_TCP_FLAG_* bits of the same header. */
const TCP_FLAG = { WINDOW_SCALE: 0x01, BE_LIBERAL: 0x08 } as const;
const CTA_FILTER = { ORIG_FLAGS: 1, REPLY_FLAGS: 2 } as const;
const FILTER_FLAG = { source: 1, destination: 2 } as const;
/** The size of struct nlattr: a 16-bit length and a 16-bit type, in host order. */
const HEADER_BYTES = 4;

/** Selects the flows that have an address at one end of one direction. */
export interface ConntrackFilter {
  readonly direction: "original" | "reply";
  readonly end: "source" | "destination";
  readonly address: string;
}

/** Encodes the tuple and the CTA_FILTER attribute of a dump request. Throws NETLINK_ARGUMENT for an invalid address. */
export function writeFilter(writer: MessageWriter, { address: text, direction, end }: ConntrackFilter): void {
  const address = mustAddress(text);
  const isOriginal = direction === "original";
  const tuple = writer.nest(isOriginal ? CTA.TUPLE_ORIG : CTA.TUPLE_REPLY);
  const ip = writer.nest(CTA_TUPLE.IP);
  writer.attrBytes(CTA_IP[`V${address.family}_${end === "source" ? "SRC" : "DST"}`], addressBytes(address));
  writer.endNest(ip);
  writer.endNest(tuple);
  const filter = writer.nest(CTA.FILTER);
  writer.attrU32(CTA_FILTER.ORIG_FLAGS, isOriginal ? FILTER_FLAG[end] : 0);
  writer.attrU32(CTA_FILTER.REPLY_FLAGS, isOriginal ? 0 : FILTER_FLAG[end]);
  writer.endNest(filter);
}

/**
 * Decodes a conntrack entry. Returns `undefined` if it is not IPv4 or IPv6, or lacks a tuple. Throws NETLINK_MALFORMED.
 *
 * Revocation waits for the whole table to be decoded, so this works on offsets. Without TurboFan, which the agent
 * disables, an `AttributeReader` for each nested attribute takes more than twice as long.
 */
export function decodeFlow(message: MessageReader): ConntrackFlow | undefined {
  const addressFamily = message.u8(0);
  if (addressFamily !== AF_INET && addressFamily !== AF_INET6) return undefined;
  const family = addressFamily === AF_INET ? 4 : 6;
  const { bodyEnd: end, bodyStart, bytes } = message;
  const start = bodyStart + NFGEN_BYTES;
  const original = find(bytes, start, end, CTA.TUPLE_ORIG);
  const reply = find(bytes, start, end, CTA.TUPLE_REPLY);
  if (original === undefined || reply === undefined) return undefined;
  const flow: { -readonly [K in keyof ConntrackFlow]: ConntrackFlow[K] } = {
    family,
    protocol: integer(bytes, child(bytes, child(bytes, original, CTA_TUPLE.PROTO), CTA_PROTO.NUM), 1) ?? 0,
    original: decodeTuple(bytes, original, family),
    reply: decodeTuple(bytes, reply, family),
    status: integer(bytes, find(bytes, start, end, CTA.STATUS), 4) ?? 0,
    mark: integer(bytes, find(bytes, start, end, CTA.MARK), 4) ?? 0,
    zone: integer(bytes, find(bytes, start, end, CTA.ZONE), 2) ?? 0,
  };
  const tcp = child(bytes, find(bytes, start, end, CTA.PROTOINFO), CTA_PROTOINFO_TCP);
  if (tcp === undefined) return flow;
  const flags = integer(bytes, child(bytes, tcp, CTA_TCP.FLAGS_ORIGINAL), 1) ?? TCP_FLAG.BE_LIBERAL;
  flow.tcp = {
    // Conntrack sets BE_LIBERAL when it picks up a connection midway. Flow offload sets it too, but only a SYN can
    // carry the window scale.
    sawHandshake: (flags & TCP_FLAG.BE_LIBERAL) === 0 || (flags & TCP_FLAG.WINDOW_SCALE) !== 0,
    isClosed: hasClosedState(bytes, tcp),
  };
  return flow;
}

/** Returns whether an entry is a TCP connection that was reset, or closed by both ends. Throws NETLINK_MALFORMED. */
export function isClosedFlow({ bodyEnd, bodyStart, bytes }: MessageReader): boolean {
  const info = find(bytes, bodyStart + NFGEN_BYTES, bodyEnd, CTA.PROTOINFO);
  return hasClosedState(bytes, child(bytes, info, CTA_PROTOINFO_TCP));
}

function hasClosedState(bytes: Uint8Array, tcp: number | undefined): boolean {
  const state = integer(bytes, child(bytes, tcp, CTA_TCP.STATE), 1);
  return state === TCP_STATE.TIME_WAIT || state === TCP_STATE.CLOSE;
}

/** The source address of each direction of a flow. */
export interface ConntrackSources {
  readonly family: Family;
  readonly original: string;
  readonly reply: string;
}

/** Like {@link decodeFlow}, but decodes only what a search by address needs. */
export function decodeEnds(message: MessageReader): ConntrackSources | undefined {
  const addressFamily = message.u8(0);
  if (addressFamily !== AF_INET && addressFamily !== AF_INET6) return undefined;
  const family = addressFamily === AF_INET ? 4 : 6;
  const { bodyEnd: end, bodyStart, bytes } = message;
  const start = bodyStart + NFGEN_BYTES;
  const original = find(bytes, start, end, CTA.TUPLE_ORIG);
  const reply = find(bytes, start, end, CTA.TUPLE_REPLY);
  if (original === undefined || reply === undefined) return undefined;
  return { family, original: decodeSource(bytes, original, family), reply: decodeSource(bytes, reply, family) };
}

function decodeSource(bytes: Uint8Array, tuple: number, family: Family): string {
  const ip = child(bytes, tuple, CTA_TUPLE.IP);
  return decodeAddress(bytes, child(bytes, ip, family === 4 ? CTA_IP.V4_SRC : CTA_IP.V6_SRC));
}

function decodeTuple(bytes: Uint8Array, tuple: number, family: Family): FlowTuple {
  const isIPv4 = family === 4;
  const ip = child(bytes, tuple, CTA_TUPLE.IP);
  const source = decodeAddress(bytes, child(bytes, ip, isIPv4 ? CTA_IP.V4_SRC : CTA_IP.V6_SRC));
  const destination = decodeAddress(bytes, child(bytes, ip, isIPv4 ? CTA_IP.V4_DST : CTA_IP.V6_DST));
  const proto = child(bytes, tuple, CTA_TUPLE.PROTO);
  const sourcePort = integer(bytes, child(bytes, proto, CTA_PROTO.SRC_PORT), 2);
  const destinationPort = integer(bytes, child(bytes, proto, CTA_PROTO.DST_PORT), 2);
  if (sourcePort !== undefined && destinationPort !== undefined)
    return { source, destination, sourcePort, destinationPort };
  const type = integer(
    bytes,
    child(bytes, proto, CTA_PROTO.ICMP_TYPE) ?? child(bytes, proto, CTA_PROTO.ICMPV6_TYPE),
    1,
  );
  const code = integer(
    bytes,
    child(bytes, proto, CTA_PROTO.ICMP_CODE) ?? child(bytes, proto, CTA_PROTO.ICMPV6_CODE),
    1,
  );
  return type === undefined ? { source, destination } : { source, destination, icmp: { type, code: code ?? 0 } };
}

/** Recently formatted addresses, by hash. They repeat throughout a dump, and formatting is slower than decoding. */
const addressTexts = new Map<number, { readonly octets: readonly number[]; readonly text: string }>();
const ADDRESS_TEXT_SLOTS = 8192;

function decodeAddress(bytes: Uint8Array, attribute: number | undefined): string {
  if (attribute === undefined) return "";
  const start = attribute + HEADER_BYTES;
  const end = attribute + lengthOf(bytes, attribute);
  let slot = 0;
  for (let at = start; at < end; at++) slot = (slot * 257 + (bytes[at] ?? 0)) & (ADDRESS_TEXT_SLOTS - 1);
  const cached = addressTexts.get(slot);
  if (cached?.octets.length === end - start) {
    let at = start;
    while (at < end && bytes[at] === cached.octets[at - start]) at++;
    if (at === end) return cached.text;
  }
  const address = bytes.subarray(start, end);
  const text = addressText(address) ?? "";
  addressTexts.set(slot, { octets: [...address], text });
  return text;
}

/** Returns the offset of the first attribute of a type between two offsets. */
export function find(bytes: Uint8Array, start: number, end: number, type: number): number | undefined {
  for (let at = start; at + HEADER_BYTES <= end; ) {
    const length = lengthOf(bytes, at);
    if (length < HEADER_BYTES || at + length > end) throw malformed(`invalid attribute length ${length}`);
    if ((((bytes[at + 2] ?? 0) | ((bytes[at + 3] ?? 0) << 8)) & NLA_TYPE_MASK) === type) return at;
    at += align4(length);
  }
  return undefined;
}

/** Returns the offset of the first attribute of a type within the attribute at offset `parent`. */
function child(bytes: Uint8Array, parent: number | undefined, type: number): number | undefined {
  return parent === undefined ? undefined : find(bytes, parent + HEADER_BYTES, parent + lengthOf(bytes, parent), type);
}

/** Returns the length of an attribute, including its header. */
export function lengthOf(bytes: Uint8Array, attribute: number): number {
  return (bytes[attribute] ?? 0) | ((bytes[attribute + 1] ?? 0) << 8);
}

/** Reads an unsigned integer of `size` bytes, in network order, from the payload of an attribute. */
function integer(bytes: Uint8Array, attribute: number | undefined, size: 1 | 2 | 4): number | undefined {
  if (attribute === undefined) return undefined;
  if (lengthOf(bytes, attribute) < HEADER_BYTES + size) throw malformed(`attribute has fewer than ${size} bytes`);
  let value = 0;
  for (let i = 0; i < size; i++) value = (value << 8) | (bytes[attribute + HEADER_BYTES + i] ?? 0);
  return value >>> 0;
}
