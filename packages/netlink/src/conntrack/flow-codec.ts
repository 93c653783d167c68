import { addressBytes } from "@bulrush/ip";
import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES } from "../message/nfgen.ts";
import type { Flow, FlowTuple } from "./flow.ts";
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

/** Selects the flows that have an address at one end of one direction. */
export interface FlowFilter {
  readonly direction: "original" | "reply";
  readonly end: "source" | "destination";
  readonly address: string;
}

/** Encodes the tuple and the CTA_FILTER attribute of a dump request. Throws NETLINK_ARGUMENT for an invalid address. */
export function writeFilter(writer: MessageWriter, { address: text, direction, end }: FlowFilter): void {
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

/** Recently formatted addresses, by hash. They repeat throughout a dump, and formatting is half of the decoding time. */
const addressTexts = new Map<number, { readonly bytes: Uint8Array; readonly text: string | undefined }>();
const ADDRESS_TEXT_SLOTS = 8192;

function decodeAddress(attribute: AttributeReader): string | undefined {
  const slot = attribute.hash() % ADDRESS_TEXT_SLOTS;
  const cached = addressTexts.get(slot);
  if (cached !== undefined && attribute.equals(cached.bytes)) return cached.text;
  const bytes = attribute.bytes().slice();
  const text = addressText(bytes);
  addressTexts.set(slot, { bytes, text });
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
