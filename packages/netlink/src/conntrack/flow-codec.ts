import { type Address, addressBytes, formatAddress, parseAddress } from "@bulrush/ip";
import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES } from "../message/nfgen.ts";
import type { Flow, FlowFilter, FlowTuple } from "./flow.ts";
import { AF_INET, AF_INET6 } from "../route/constants.ts";
import { addressText } from "../route/text-codec.ts";

/** Conntrack attribute types (linux/netfilter/nfnetlink_conntrack.h). */
export const CTA = { TUPLE_ORIG: 1, TUPLE_REPLY: 2, STATUS: 3, PROTOINFO: 4, MARK: 8, ZONE: 18, FILTER: 25 } as const;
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
const FILTER_SOURCE = 1;
const FILTER_DESTINATION = 2;

/** A conntrack filter with parsed and validated addresses. */
export interface ParsedFilter {
  readonly family: 4 | 6;
  readonly originalSource: Address | undefined;
  readonly originalDestination: Address | undefined;
  readonly replySource: Address | undefined;
  readonly replyDestination: Address | undefined;
}

/** Parses a conntrack filter. Throws NETLINK_ARGUMENT if it is empty, has an invalid address or mixes IP families. */
export function parseFilter(filter: FlowFilter): ParsedFilter {
  let family: 4 | 6 | undefined;
  const read = (field: keyof FlowFilter): Address | undefined => {
    const text = filter[field];
    if (text === undefined) return undefined;
    const address = parseAddress(text);
    if (address === undefined || (family !== undefined && address.family !== family))
      throw badFilter(`${field} '${text}'`);
    family = address.family;
    return address;
  };
  const originalSource = read("originalSource");
  const originalDestination = read("originalDestination");
  const replySource = read("replySource");
  const replyDestination = read("replyDestination");
  if (family === undefined) throw badFilter("at least one address is required");
  return { family, originalSource, originalDestination, replySource, replyDestination };
}

function badFilter(reason: string): NetlinkError {
  return new NetlinkError(`Invalid conntrack filter: ${reason}`, {
    code: NETLINK_ERROR_CODES.argument,
    op: "Filter conntrack",
  });
}

/** Encodes the tuples and the CTA_FILTER attribute of a conntrack dump or delete request. */
export function writeFilter(writer: MessageWriter, filter: ParsedFilter): void {
  writeTuple(writer, CTA.TUPLE_ORIG, filter.originalSource, filter.originalDestination);
  writeTuple(writer, CTA.TUPLE_REPLY, filter.replySource, filter.replyDestination);
  const flags = (source: Address | undefined, destination: Address | undefined): number =>
    (source === undefined ? 0 : FILTER_SOURCE) | (destination === undefined ? 0 : FILTER_DESTINATION);
  const nest = writer.nest(CTA.FILTER);
  writer.attrU32(CTA_FILTER.ORIG_FLAGS, flags(filter.originalSource, filter.originalDestination));
  writer.attrU32(CTA_FILTER.REPLY_FLAGS, flags(filter.replySource, filter.replyDestination));
  writer.endNest(nest);
}

function writeTuple(
  writer: MessageWriter,
  type: number,
  source: Address | undefined,
  destination: Address | undefined,
): void {
  if (source === undefined && destination === undefined) return;
  const tuple = writer.nest(type);
  const ip = writer.nest(CTA_TUPLE.IP);
  if (source !== undefined) writer.attrBytes(source.family === 4 ? CTA_IP.V4_SRC : CTA_IP.V6_SRC, addressBytes(source));
  if (destination !== undefined)
    writer.attrBytes(destination.family === 4 ? CTA_IP.V4_DST : CTA_IP.V6_DST, addressBytes(destination));
  writer.endNest(ip);
  writer.endNest(tuple);
}

/** Returns true if the flow matches every address of the filter. Kernels before 5.8 do not filter dumps themselves. */
export function flowMatches(flow: Flow, filter: ParsedFilter): boolean {
  const matches = (address: Address | undefined, text: string): boolean =>
    address === undefined || formatAddress(address) === text;
  return (
    flow.family === filter.family &&
    matches(filter.originalSource, flow.original.source) &&
    matches(filter.originalDestination, flow.original.destination) &&
    matches(filter.replySource, flow.reply.source) &&
    matches(filter.replyDestination, flow.reply.destination)
  );
}

/** Decodes a conntrack entry. Returns `undefined` if it is not IPv4 or IPv6, or lacks a tuple. */
export function decodeFlow(message: MessageReader): Flow | undefined {
  const family = message.u8(0);
  if (family !== AF_INET && family !== AF_INET6) return undefined;
  let original: DecodedTuple | undefined;
  let reply: DecodedTuple | undefined;
  let status = 0;
  let mark = 0;
  let zone = 0;
  let tcp: Flow["tcp"];
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    if (attributes.type === CTA.TUPLE_ORIG) original = decodeTuple(attributes.nested());
    else if (attributes.type === CTA.TUPLE_REPLY) reply = decodeTuple(attributes.nested());
    else if (attributes.type === CTA.STATUS) status = attributes.u32be();
    else if (attributes.type === CTA.MARK) mark = attributes.u32be();
    else if (attributes.type === CTA.ZONE) zone = attributes.u16be();
    else if (attributes.type === CTA.PROTOINFO) tcp = decodeTcp(attributes.nested());
  }
  if (original === undefined || reply === undefined) return undefined;
  const flow: { -readonly [K in keyof Flow]: Flow[K] } = {
    family: family === AF_INET ? 4 : 6,
    protocol: original.protocol,
    original: original.tuple,
    reply: reply.tuple,
    status,
    mark,
    zone,
  };
  if (tcp !== undefined) flow.tcp = tcp;
  return flow;
}

function decodeTcp(protocolInfo: AttributeReader): Flow["tcp"] {
  if (!protocolInfo.next() || protocolInfo.type !== CTA_PROTOINFO_TCP) return undefined;
  let state = 0;
  let flags: number = TCP_FLAG.BE_LIBERAL;
  const attributes = protocolInfo.nested();
  while (attributes.next()) {
    if (attributes.type === CTA_TCP.STATE) state = attributes.u8();
    else if (attributes.type === CTA_TCP.FLAGS_ORIGINAL) flags = attributes.u8();
  }
  return {
    // Conntrack sets BE_LIBERAL when it picks up a connection midway. Flow offload sets it too, but only a SYN can
    // carry the window scale.
    sawHandshake: (flags & TCP_FLAG.BE_LIBERAL) === 0 || (flags & TCP_FLAG.WINDOW_SCALE) !== 0,
    isClosed: state === TCP_STATE.TIME_WAIT || state === TCP_STATE.CLOSE,
  };
}

interface DecodedTuple {
  readonly protocol: number;
  readonly tuple: FlowTuple;
}

/** Recently formatted IPv4 addresses. They repeat throughout a dump, and formatting is half of the decoding time. */
const ipv4Texts = new Map<number, string | undefined>();
const MAX_IPV4_TEXTS = 4096;

function decodeAddress(attribute: AttributeReader): string | undefined {
  if (attribute.length !== 4) return addressText(attribute.bytes());
  const word = attribute.u32be();
  let text = ipv4Texts.get(word);
  if (text === undefined) {
    if (ipv4Texts.size >= MAX_IPV4_TEXTS) ipv4Texts.clear();
    text = addressText(attribute.bytes());
    ipv4Texts.set(word, text);
  }
  return text;
}

function decodeTuple(attributes: AttributeReader): DecodedTuple {
  let protocol = 0;
  const tuple: { -readonly [K in keyof FlowTuple]: FlowTuple[K] } = { source: "", destination: "" };
  while (attributes.next()) {
    const nested = attributes.nested();
    if (attributes.type === CTA_TUPLE.IP)
      while (nested.next()) {
        const text = decodeAddress(nested);
        if (text === undefined) continue;
        if (nested.type === CTA_IP.V4_SRC || nested.type === CTA_IP.V6_SRC) tuple.source = text;
        else if (nested.type === CTA_IP.V4_DST || nested.type === CTA_IP.V6_DST) tuple.destination = text;
      }
    else if (attributes.type === CTA_TUPLE.PROTO)
      while (nested.next()) {
        if (nested.type === CTA_PROTO.NUM) protocol = nested.u8();
        else if (nested.type === CTA_PROTO.SRC_PORT) tuple.sourcePort = nested.u16be();
        else if (nested.type === CTA_PROTO.DST_PORT) tuple.destinationPort = nested.u16be();
        else if (nested.type === CTA_PROTO.ICMP_TYPE || nested.type === CTA_PROTO.ICMPV6_TYPE)
          tuple.icmp = { type: nested.u8(), code: tuple.icmp?.code ?? 0 };
        else if (nested.type === CTA_PROTO.ICMP_CODE || nested.type === CTA_PROTO.ICMPV6_CODE)
          tuple.icmp = { type: tuple.icmp?.type ?? 0, code: nested.u8() };
      }
  }
  return { protocol, tuple };
}
