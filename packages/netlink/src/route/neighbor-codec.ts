import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { addressBytes } from "@bulrush/ip";
import { AF_BRIDGE, AF_INET, AF_INET6, NEIGHBOR_BODY_BYTES } from "./constants.ts";
import type { Neighbor } from "./neighbor.ts";
import { addressText, badArgument, kernelFamily, macBytes, macText, mustAddress } from "./text-codec.ts";

/** Neighbor attributes, states and flags (linux/neighbour.h). */
const NDA = { DST: 1, LLADDR: 2, IFINDEX: 8 } as const;
const NUD_PERMANENT = 0x80;
const NTF_SELF = 2;
const NTF_PROXY = 8;

/**
 * Encodes a neighbor dump request. Strict checking requires the interface index as an attribute. FDB dumps omit the
 * index, so the caller filters their results.
 */
export function writeNeighborFilter(writer: MessageWriter, family: number, device: number): void {
  writeBody(writer, family, 0, 0, 0);
  if (device !== 0 && family !== AF_BRIDGE) writer.attrU32(NDA.IFINDEX, device);
}

export function writeNeighbor(writer: MessageWriter, neighbor: Neighbor): void {
  if (neighbor.device <= 0) throw badArgument("interface index", neighbor.device);
  const address = neighbor.address === undefined ? undefined : mustAddress(neighbor.address);
  const forwarding = neighbor.forwarding === true;
  if (!forwarding && address === undefined) throw badArgument("neighbor IP address", "");
  if (forwarding && neighbor.mac === undefined) throw badArgument("FDB entry MAC address", "");
  const family = forwarding || address === undefined ? AF_BRIDGE : kernelFamily(address.family);
  writeBody(writer, family, neighbor.device, neighbor.state ?? NUD_PERMANENT, forwarding ? NTF_SELF : 0);
  if (address !== undefined) writer.attrBytes(NDA.DST, addressBytes(address));
  if (neighbor.mac !== undefined) writer.attrBytes(NDA.LLADDR, macBytes(neighbor.mac));
}

/** Decodes an ARP, NDP or FDB entry. Returns `undefined` for proxy entries and other address families. */
export function decodeNeighbor(message: MessageReader): Neighbor | undefined {
  const family = message.u8(0);
  if (family !== AF_INET && family !== AF_INET6 && family !== AF_BRIDGE) return undefined;
  if ((message.u8(10) & NTF_PROXY) !== 0) return undefined;
  const neighbor: { -readonly [K in keyof Neighbor]: Neighbor[K] } = {
    device: message.i32(4),
    state: message.u16(8),
  };
  if (family === AF_BRIDGE) neighbor.forwarding = true;
  const attributes = message.attributes(NEIGHBOR_BODY_BYTES);
  while (attributes.next()) {
    if (attributes.type === NDA.DST) {
      const address = addressText(attributes.bytes());
      if (address !== undefined) neighbor.address = address;
    } else if (attributes.type === NDA.LLADDR) {
      const mac = macText(attributes.bytes());
      if (mac !== undefined) neighbor.mac = mac;
    }
  }
  return neighbor;
}

function writeBody(writer: MessageWriter, family: number, device: number, state: number, flags: number): void {
  writer.u8(family);
  writer.u8(0);
  writer.u16(0);
  writer.u32(device);
  writer.u16(state);
  writer.u8(flags);
  writer.u8(0);
}
