import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import type { InterfaceAddress } from "./address.ts";
import { ADDRESS_BODY_BYTES } from "./constants.ts";
import { scopeName, scopeNumber } from "./scope.ts";
import { addressBytesOf, addressText, badArgument, kernelFamily, mustCidr } from "./text-codec.ts";
import { addressBytes } from "@bulrush/ip";

/** Interface address attributes and flags (linux/if_addr.h). */
const IFA = { ADDRESS: 1, LOCAL: 2, FLAGS: 8, TARGET_NETNSID: 10 } as const;
const IFA_F_NODAD = 0x02;

/** Encodes the `struct ifaddrmsg` of an address dump request. */
export function writeAddressFilter(writer: MessageWriter, family: number, device: number, namespaceId?: number): void {
  writer.u8(family);
  writer.u8(0);
  writer.u8(0);
  writer.u8(0);
  writer.u32(device);
  if (namespaceId !== undefined) writer.attrU32(IFA.TARGET_NETNSID, namespaceId);
}

export function writeAddress(writer: MessageWriter, address: InterfaceAddress): void {
  const cidr = mustCidr(address.address);
  if (address.device <= 0) throw badArgument("interface index", address.device);
  writer.u8(kernelFamily(cidr.family));
  writer.u8(cidr.prefixLength);
  writer.u8(0);
  writer.u8(scopeNumber(address.scope ?? "universe"));
  writer.u32(address.device);
  const bytes = addressBytes(cidr);
  writer.attrBytes(IFA.LOCAL, bytes);
  writer.attrBytes(IFA.ADDRESS, address.peer === undefined ? bytes : addressBytesOf(address.peer));
  if (address.noDad === true && cidr.family === 6) writer.attrU32(IFA.FLAGS, IFA_F_NODAD);
}

/** Decodes an interface address. Returns `undefined` if it is neither IPv4 nor IPv6. */
export function decodeAddress(message: MessageReader): InterfaceAddress | undefined {
  const attributes = message.attributes(ADDRESS_BODY_BYTES);
  const prefixLength = message.u8(1);
  const flags = attributes.find(IFA.FLAGS)?.u32() ?? message.u8(2);
  const scope = scopeName(message.u8(3));
  const device = message.u32(4);
  const address = addressText(attributes.find(IFA.ADDRESS)?.bytes());
  const local = addressText(attributes.find(IFA.LOCAL)?.bytes());
  const assigned = local ?? address;
  if (assigned === undefined) return undefined;
  const peer = address !== undefined && address !== assigned ? { peer: address } : {};
  return { device, address: `${assigned}/${prefixLength}`, scope, flags, ...peer };
}
