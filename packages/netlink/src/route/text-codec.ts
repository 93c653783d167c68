import {
  type Address,
  addressBytes,
  addressFromBytes,
  type Cidr,
  formatAddress,
  parseAddress,
  parseCidr,
} from "@bulrush/ip";
import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { AF_INET, AF_INET6 } from "./constants.ts";

/** Creates a NETLINK_ARGUMENT error for a value that cannot be encoded. */
export function badArgument(field: string, value: unknown): NetlinkError {
  return new NetlinkError(`Invalid ${field} '${String(value)}'`, {
    code: NETLINK_ERROR_CODES.argument,
    op: "Build netlink message",
    data: { field, value },
  });
}

export function mustAddress(text: string): Address {
  const address = parseAddress(text);
  if (address === undefined) throw badArgument("address", text);
  return address;
}

export function mustCidr(text: string): Cidr {
  const cidr = parseCidr(text);
  if (cidr === undefined) throw badArgument("CIDR", text);
  return cidr;
}

export function addressBytesOf(text: string): Uint8Array {
  return addressBytes(mustAddress(text));
}

export function kernelFamily(family: 4 | 6): number {
  return family === 4 ? AF_INET : AF_INET6;
}

/** Encodes a `struct sockaddr_in` or `struct sockaddr_in6`. */
export function socketAddress(address: Address, port: number): Buffer {
  const bytes = Buffer.alloc(address.family === 4 ? 16 : 28);
  bytes.writeUInt16LE(kernelFamily(address.family));
  bytes.writeUInt16BE(port, 2);
  bytes.set(addressBytes(address), address.family === 4 ? 4 : 8);
  return bytes;
}

/** Formats a 4-byte or 16-byte IP address. Returns `undefined` for any other length. */
export function addressText(bytes: Uint8Array | undefined): string | undefined {
  if (bytes?.length === 4) return `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}`;
  return bytes?.length === 16 ? formatAddress(addressFromBytes(bytes)) : undefined;
}

const MAC = /^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}$/;

/** Parses a MAC address such as "aa:bb:cc:dd:ee:ff". Throws NETLINK_ARGUMENT if it is invalid. */
export function macBytes(text: string): Uint8Array {
  if (!MAC.test(text)) throw badArgument("MAC address", text);
  return Uint8Array.from(text.split(":"), (part) => Number.parseInt(part, 16));
}

export function macText(bytes: Uint8Array): string | undefined {
  if (bytes.length !== 6) return undefined;
  const hex = (index: number): string | undefined => HEX_BYTES[bytes[index] ?? 0];
  return [hex(0), hex(1), hex(2), hex(3), hex(4), hex(5)].join(":");
}

const HEX_BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
