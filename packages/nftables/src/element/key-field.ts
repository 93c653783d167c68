import { addressBytes, addressFromBytes, formatAddress, parseAddress } from "@bulrush/ip";
import type { KeyField } from "../state.ts";
import { bigEndian, ifnameBytes, littleEndian } from "../wire/bytes.ts";
import { DATATYPE } from "../wire/datatype.ts";
import { protocolNumber, protocolText } from "../wire/protocol.ts";

/** The binary and text encodings of one field of a set key. */
export interface KeyFieldShape {
  readonly datatype: number;
  readonly bytes: number;
  readonly order: "big" | "host";
  /** Encodes a field value, or returns `undefined` if the text is invalid. */
  readonly encode: (text: string) => Uint8Array | undefined;
  /** Returns the canonical text of an encoded field value. */
  readonly decode: (bytes: Uint8Array) => string;
}

function parseUnsigned(text: string, max: number): number | undefined {
  if (!/^(0|[1-9][0-9]*)$/.test(text)) return undefined;
  const value = Number(text);
  return value <= max ? value : undefined;
}

function encodeAddress(family: 4 | 6): (text: string) => Uint8Array | undefined {
  return (text) => {
    const address = parseAddress(text);
    return address?.family === family ? addressBytes(address) : undefined;
  };
}

function encodeMac(text: string): Uint8Array | undefined {
  if (!/^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/.test(text)) return undefined;
  return Uint8Array.from(text.split(":"), (byte) => Number.parseInt(byte, 16));
}

function readBigEndian(bytes: Uint8Array): number {
  let value = 0;
  for (const byte of bytes) value = value * 256 + byte;
  return value;
}

function hostInteger(datatype: number): KeyFieldShape {
  return {
    datatype,
    bytes: 4,
    order: "host",
    encode: (text) => {
      const value = parseUnsigned(text, 0xffffffff);
      return value === undefined ? undefined : littleEndian(value, 4);
    },
    decode: (bytes) => String(readBigEndian(bytes.toReversed())),
  };
}

const SHAPES: Readonly<Record<KeyField, KeyFieldShape>> = {
  ipv4_addr: {
    datatype: DATATYPE.ipv4_addr,
    bytes: 4,
    order: "big",
    encode: encodeAddress(4),
    decode: (bytes) => `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}`,
  },
  ipv6_addr: {
    datatype: DATATYPE.ipv6_addr,
    bytes: 16,
    order: "big",
    encode: encodeAddress(6),
    decode: (bytes) => formatAddress(addressFromBytes(bytes)),
  },
  ether_addr: {
    datatype: DATATYPE.ether_addr,
    bytes: 6,
    order: "big",
    encode: encodeMac,
    decode: (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(":"),
  },
  inet_proto: {
    datatype: DATATYPE.inet_proto,
    bytes: 1,
    order: "big",
    encode: (text) => {
      const number = protocolNumber(text);
      return number === undefined ? undefined : Uint8Array.of(number);
    },
    decode: (bytes) => protocolText(bytes[0] ?? 0),
  },
  inet_service: {
    datatype: DATATYPE.inet_service,
    bytes: 2,
    order: "big",
    encode: (text) => {
      const port = parseUnsigned(text, 0xffff);
      return port === undefined ? undefined : bigEndian(port, 2);
    },
    decode: (bytes) => String(readBigEndian(bytes)),
  },
  ifname: {
    datatype: DATATYPE.ifname,
    bytes: 16,
    order: "host",
    encode: ifnameBytes,
    decode: (bytes) => {
      const end = bytes.indexOf(0);
      return Buffer.from(bytes.subarray(0, end < 0 ? bytes.length : end)).toString("utf8");
    },
  },
  iface_index: hostInteger(DATATYPE.iface_index),
  ct_id: hostInteger(DATATYPE.integer),
  mark: {
    datatype: DATATYPE.mark,
    bytes: 4,
    order: "host",
    encode: (text) => {
      const value = /^0x[0-9a-f]{1,8}$/.test(text) ? Number(text) : parseUnsigned(text, 0xffffffff);
      return value === undefined ? undefined : littleEndian(value, 4);
    },
    decode: (bytes) => `0x${readBigEndian(bytes.slice().reverse()).toString(16).padStart(8, "0")}`,
  },
};

export function keyFieldShape(field: KeyField): KeyFieldShape {
  return SHAPES[field];
}

/** Returns the key field for an nft datatype number, or `undefined` if the datatype is unsupported. */
export function keyFieldOf(datatype: number): KeyField | undefined {
  for (const [field, shape] of Object.entries(SHAPES)) if (shape.datatype === datatype) return field as KeyField;
  return undefined;
}
