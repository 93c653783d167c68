import { must, unreachable } from "@bulrush/base";
import { keyFieldShape } from "../element/key-field.ts";
import { CT_KEY } from "../expression/ct.ts";
import type { Expression } from "../expression/expression.ts";
import { FIB_FLAG, FIB_RESULT } from "../expression/fib.ts";
import { META_KEY } from "../expression/meta.ts";
import { invalid } from "../invalid.ts";
import type { KeyField } from "../state.ts";
import type { CtKey, Literal, MetaKey, Operand, PayloadField } from "../statement.ts";
import { bigEndian, littleEndian } from "../wire/bytes.ts";
import { DATATYPE } from "../wire/datatype.ts";

/** Describes how to load a match operand into a register and how to encode values for comparison with it. */
export interface OperandShape {
  readonly load: (register: number) => Expression;
  /** The size of the loaded value in bytes. */
  readonly bytes: number;
  readonly order: "big" | "host";
  readonly datatype: number;
  /** For a constant, the bytes that replace the loaded value. */
  readonly constant?: Uint8Array;
  /** The bits of the loaded value to keep, if not all. */
  readonly mask?: Uint8Array;
  /** Encodes a literal in the operand's size and byte order. Throws NFT_INVALID for an invalid value. */
  readonly encode: (value: Literal) => Uint8Array;
  /** The IP version that the rule must match before it loads this operand. */
  readonly network?: 4 | 6;
  /** The transport protocol number that the rule must match before it loads this operand. */
  readonly transport?: number;
}

type Order = "big" | "host";

function unsignedEncoder(label: string, bytes: number, order: Order): (value: Literal) => Uint8Array {
  const max = 256 ** bytes - 1;
  return (value) => {
    const number = typeof value === "number" ? value : /^(0x[0-9a-fA-F]+|[0-9]+)$/.test(value) ? Number(value) : -1;
    if (!Number.isInteger(number) || number < 0 || number > max) throw invalid(label, value);
    return order === "big" ? bigEndian(number, bytes) : littleEndian(number, bytes);
  };
}

function enumEncoder(
  label: string,
  names: Readonly<Record<string, number>>,
  bytes: number,
  order: Order,
): (value: Literal) => Uint8Array {
  const encodeNumber = unsignedEncoder(label, bytes, order);
  return (value) => encodeNumber(typeof value === "string" ? (names[value] ?? value) : value);
}

/** Returns an encoder that accepts the same values as a set's key field. */
function fieldEncoder(label: string, field: KeyField): (value: Literal) => Uint8Array {
  return (value) => {
    const bytes = keyFieldShape(field).encode(String(value));
    if (bytes === undefined) throw invalid(label, value);
    return bytes;
  };
}

const ipv4Address = fieldEncoder("IPv4 address", "ipv4_addr");
const ipv6Address = fieldEncoder("IPv6 address", "ipv6_addr");
const interfaceName = fieldEncoder("interface name", "ifname");
const protocol = fieldEncoder("protocol", "inet_proto");
const macAddress = fieldEncoder("MAC address", "ether_addr");

function payload(
  base: "link" | "network" | "transport",
  offset: number,
  bytes: number,
  datatype: number,
  overrides: Partial<Pick<OperandShape, "encode" | "network" | "transport">> = {},
): OperandShape {
  return {
    load: (register) => ({ name: "payload", direction: "load", register, base, offset, length: bytes }),
    bytes,
    order: "big",
    datatype,
    encode: unsignedEncoder("value", bytes, "big"),
    ...overrides,
  };
}

const ICMP = 1;
const ICMPV6 = 58;

const PAYLOADS: Readonly<Record<PayloadField, OperandShape>> = {
  "ether saddr": payload("link", 6, 6, DATATYPE.ether_addr, { encode: macAddress }),
  "ether daddr": payload("link", 0, 6, DATATYPE.ether_addr, { encode: macAddress }),
  "ether type": payload("link", 12, 2, DATATYPE.ether_type, {
    encode: enumEncoder("EtherType", { ip: 0x0800, arp: 0x0806, ip6: 0x86dd }, 2, "big"),
  }),
  "ip saddr": payload("network", 12, 4, DATATYPE.ipv4_addr, { encode: ipv4Address, network: 4 }),
  "ip daddr": payload("network", 16, 4, DATATYPE.ipv4_addr, { encode: ipv4Address, network: 4 }),
  "ip6 saddr": payload("network", 8, 16, DATATYPE.ipv6_addr, { encode: ipv6Address, network: 6 }),
  "ip6 daddr": payload("network", 24, 16, DATATYPE.ipv6_addr, { encode: ipv6Address, network: 6 }),
  "th sport": payload("transport", 0, 2, DATATYPE.inet_service),
  "th dport": payload("transport", 2, 2, DATATYPE.inet_service),
  "icmp type": payload("transport", 0, 1, DATATYPE.icmp_type, { transport: ICMP }),
  "icmpv6 type": payload("transport", 0, 1, DATATYPE.icmpv6_type, { transport: ICMPV6 }),
  "icmp type-code": payload("transport", 0, 2, DATATYPE.integer),
  "icmpv6 taddr": payload("transport", 8, 16, DATATYPE.integer, { encode: ipv6Address }),
  "arp operation": payload("network", 6, 2, DATATYPE.arp_op, {
    encode: enumEncoder("ARP operation", { request: 1, reply: 2 }, 2, "big"),
  }),
  "arp saddr ip": payload("network", 14, 4, DATATYPE.ipv4_addr, { encode: ipv4Address }),
};

function meta(key: MetaKey, bytes: number, datatype: number, encode: OperandShape["encode"]): OperandShape {
  return {
    load: (register) => ({ name: "meta", direction: "load", key: META_KEY[key], register }),
    bytes,
    order: key === "l4proto" || key === "nfproto" ? "big" : "host",
    datatype,
    encode,
  };
}

const METAS: Readonly<Record<MetaKey, OperandShape>> = {
  length: meta("length", 4, DATATYPE.integer, unsignedEncoder("length", 4, "host")),
  mark: meta("mark", 4, DATATYPE.mark, unsignedEncoder("mark", 4, "host")),
  priority: meta("priority", 4, DATATYPE.classid, unsignedEncoder("priority", 4, "host")),
  iif: meta("iif", 4, DATATYPE.iface_index, unsignedEncoder("interface index", 4, "host")),
  oif: meta("oif", 4, DATATYPE.iface_index, unsignedEncoder("interface index", 4, "host")),
  iifname: meta("iifname", 16, DATATYPE.ifname, interfaceName),
  oifname: meta("oifname", 16, DATATYPE.ifname, interfaceName),
  iiftype: meta("iiftype", 2, DATATYPE.integer, enumEncoder("interface type", { ether: 1 }, 2, "host")),
  skuid: meta("skuid", 4, DATATYPE.uid, unsignedEncoder("user ID", 4, "host")),
  l4proto: meta("l4proto", 1, DATATYPE.inet_proto, protocol),
  nfproto: meta("nfproto", 1, DATATYPE.nfproto, enumEncoder("network protocol", { ipv4: 2, ipv6: 10 }, 1, "big")),
};

function ct(
  { key, tuple }: { readonly key: number; readonly tuple?: number },
  bytes: number,
  datatype: number,
  encode: OperandShape["encode"],
): OperandShape {
  return {
    load: (register) => ({ name: "ct", direction: "load", key, register, tuple }),
    bytes,
    order: tuple === undefined ? "host" : "big",
    datatype,
    encode,
  };
}

const portNumber = unsignedEncoder("port", 2, "big");

const CTS: Readonly<Record<CtKey, OperandShape>> = {
  state: ct({ key: CT_KEY.state }, 4, DATATYPE.ct_state, unsignedEncoder("ct state", 4, "host")),
  status: ct({ key: CT_KEY.status }, 4, DATATYPE.ct_status, unsignedEncoder("ct status", 4, "host")),
  mark: ct({ key: CT_KEY.mark }, 4, DATATYPE.mark, unsignedEncoder("ct mark", 4, "host")),
  id: ct({ key: CT_KEY.id }, 4, DATATYPE.integer, unsignedEncoder("ct id", 4, "big")),
  direction: ct(
    { key: CT_KEY.direction },
    1,
    DATATYPE.ct_dir,
    enumEncoder("ct direction", { original: 0, reply: 1 }, 1, "host"),
  ),
  "original status": ct(
    { key: CT_KEY.status, tuple: 0 },
    4,
    DATATYPE.ct_status,
    unsignedEncoder("ct status", 4, "host"),
  ),
  "original mark": ct({ key: CT_KEY.mark, tuple: 0 }, 4, DATATYPE.mark, unsignedEncoder("ct mark", 4, "host")),
  "original ip saddr": ct({ key: CT_KEY.saddr4, tuple: 0 }, 4, DATATYPE.ipv4_addr, ipv4Address),
  "original ip daddr": ct({ key: CT_KEY.daddr4, tuple: 0 }, 4, DATATYPE.ipv4_addr, ipv4Address),
  "original ip6 saddr": ct({ key: CT_KEY.saddr6, tuple: 0 }, 16, DATATYPE.ipv6_addr, ipv6Address),
  "original ip6 daddr": ct({ key: CT_KEY.daddr6, tuple: 0 }, 16, DATATYPE.ipv6_addr, ipv6Address),
  "original proto-src": ct({ key: CT_KEY.sport, tuple: 0 }, 2, DATATYPE.inet_service, portNumber),
  "original proto-dst": ct({ key: CT_KEY.dport, tuple: 0 }, 2, DATATYPE.inet_service, portNumber),
  "reply ip saddr": ct({ key: CT_KEY.saddr4, tuple: 1 }, 4, DATATYPE.ipv4_addr, ipv4Address),
  "reply ip daddr": ct({ key: CT_KEY.daddr4, tuple: 1 }, 4, DATATYPE.ipv4_addr, ipv4Address),
  "reply ip6 saddr": ct({ key: CT_KEY.saddr6, tuple: 1 }, 16, DATATYPE.ipv6_addr, ipv6Address),
  "reply ip6 daddr": ct({ key: CT_KEY.daddr6, tuple: 1 }, 16, DATATYPE.ipv6_addr, ipv6Address),
  "reply proto-src": ct({ key: CT_KEY.sport, tuple: 1 }, 2, DATATYPE.inet_service, portNumber),
  "reply proto-dst": ct({ key: CT_KEY.dport, tuple: 1 }, 2, DATATYPE.inet_service, portNumber),
};

/** Route types (RTN_* in linux/rtnetlink.h), keyed by their nft names. */
export const FIB_TYPES: Readonly<Record<string, number>> = {
  unspec: 0,
  unicast: 1,
  local: 2,
  broadcast: 3,
  anycast: 4,
  multicast: 5,
  blackhole: 6,
  unreachable: 7,
  prohibit: 8,
};

function fib(operand: Extract<Operand, { kind: "fib" }>): OperandShape {
  let flags = 0;
  for (const flag of operand.flags) flags |= FIB_FLAG[flag];
  const isType = operand.result === "type";
  return {
    load: (register) => ({ name: "fib", dreg: register, result: FIB_RESULT[operand.result], flags }),
    bytes: 4,
    order: "host",
    datatype: isType ? DATATYPE.fib_addrtype : DATATYPE.iface_index,
    encode: isType ? enumEncoder("address type", FIB_TYPES, 4, "host") : unsignedEncoder("interface index", 4, "host"),
  };
}

/** Returns the encoding of a single operand. Split a concatenation with {@link operandParts} first. */
export function operandShape(operand: Exclude<Operand, { kind: "concat" }>): OperandShape {
  switch (operand.kind) {
    case "payload":
      return must(PAYLOADS[operand.field], operand.field);
    case "meta":
      return METAS[operand.key];
    case "ct":
      return CTS[operand.key];
    case "raw": {
      const shape = payload("transport", operand.offset, operand.bytes, DATATYPE.integer);
      return operand.mask === undefined ? shape : { ...shape, mask: shape.encode(operand.mask) };
    }
    case "constant":
      return { ...METAS.mark, constant: METAS.mark.encode(operand.value) };
    case "fib":
      return fib(operand);
    default:
      return unreachable(operand);
  }
}

/** Flattens a concatenation into its individual operands. */
export function operandParts(operand: Operand): Exclude<Operand, { kind: "concat" }>[] {
  if (operand.kind !== "concat") return [operand];
  return operand.parts.flatMap(operandParts);
}
