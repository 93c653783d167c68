import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { AF_UNSPEC, LINK_BODY_BYTES } from "./constants.ts";
import type { BridgeOptions, Link, LinkChange, NewLink, VethPair } from "./link.ts";
import { badArgument, macBytes, macText } from "./text-codec.ts";
import { decodeTunnelData } from "./tunnel-codec.ts";
import { decodeVxlanData } from "./vxlan-codec.ts";

/** Link attribute types (linux/if_link.h). */
const IFLA = {
  ADDRESS: 1,
  IFNAME: 3,
  MTU: 4,
  LINK: 5,
  MASTER: 10,
  LINKINFO: 18,
  NET_NS_FD: 28,
  LINK_NETNSID: 37,
  TARGET_NETNSID: 46,
  PROP_LIST: 52,
  ALT_IFNAME: 53,
} as const;
const IFLA_INFO = { KIND: 1, DATA: 2 } as const;
/** The bridge attributes IFLA_BR_NF_CALL_IPTABLES and IFLA_BR_NF_CALL_IP6TABLES. */
const BRIDGE_NF_CALL = [36, 37];
/** The bridge attribute IFLA_BR_MULTI_BOOLOPT, and its bit that disables link-local learning. */
const BRIDGE_BOOLOPT = 46;
const NO_LL_LEARN = 1;
const VETH_INFO_PEER = 1;

/** Interface flags (linux/if.h). */
const IFF_UP = 1;
const IFF_RUNNING = 0x40;
/** Maximum size of an interface name in bytes, including the NUL terminator. */
const IFNAMSIZ = 16;

/** Encodes `struct ifinfomsg`, the header of a link message. */
export function writeLinkBody(writer: MessageWriter, index = 0, flags = 0, change = 0): void {
  writer.u8(AF_UNSPEC);
  writer.u8(0);
  writer.u16(0);
  writer.u32(index);
  writer.u32(flags);
  writer.u32(change);
}

/** Encodes a request body that selects one link by index or name. */
export function writeLinkSelector(writer: MessageWriter, indexOrName: number | string, namespaceId?: number): void {
  writeLinkBody(writer, typeof indexOrName === "number" ? indexOrName : 0);
  if (namespaceId !== undefined) writer.attrU32(IFLA.TARGET_NETNSID, namespaceId);
  if (typeof indexOrName === "string") writeName(writer, indexOrName);
}

/** Encodes a link to create. `writeData` encodes the settings of its type. */
export function writeNewLink(writer: MessageWriter, link: NewLink, kind: string, writeData?: () => void): void {
  const flags = link.up === true ? IFF_UP : 0;
  writeLinkBody(writer, 0, flags, flags);
  writeName(writer, link.name);
  writeCommon(writer, link);
  writeLinkInfo(writer, kind, writeData);
}

export function writeVethPeer(writer: MessageWriter, { peer }: VethPair): void {
  const nest = writer.nest(VETH_INFO_PEER);
  writeLinkBody(writer);
  writeName(writer, peer.name);
  writeCommon(writer, peer);
  if (peer.namespaceFd !== undefined) writer.attrU32(IFLA.NET_NS_FD, peer.namespaceFd);
  writer.endNest(nest);
}

/** Encodes a link update. To rename a link, select it by index, because the name attribute carries the new name. */
export function writeLinkChange(writer: MessageWriter, indexOrName: number | string, change: LinkChange): void {
  const flags = change.up === true ? IFF_UP : 0;
  writeLinkBody(writer, typeof indexOrName === "number" ? indexOrName : 0, flags, change.up === undefined ? 0 : IFF_UP);
  if (typeof indexOrName === "string") {
    if (change.name !== undefined) throw badArgument("link to rename: expected an interface index, got", indexOrName);
    writeName(writer, indexOrName);
  } else if (change.name !== undefined) writeName(writer, change.name);
  writeCommon(writer, change);
  const { bridge } = change;
  if (bridge === undefined) return;
  writeLinkInfo(writer, "bridge", () => {
    for (const option of BRIDGE_NF_CALL) writer.attrU8(option, bridge.callsNetfilter ? 1 : 0);
    const valueAndMask = Uint32Array.of(bridge.linkLocalLearning ? 0 : NO_LL_LEARN, NO_LL_LEARN);
    writer.attrBytes(BRIDGE_BOOLOPT, new Uint8Array(valueAndMask.buffer));
  });
}

function writeLinkInfo(writer: MessageWriter, kind: string, writeData: (() => void) | undefined): void {
  const info = writer.nest(IFLA.LINKINFO);
  writer.attrString(IFLA_INFO.KIND, kind);
  if (writeData !== undefined) {
    const data = writer.nest(IFLA_INFO.DATA);
    writeData();
    writer.endNest(data);
  }
  writer.endNest(info);
}

export function decodeLink(message: MessageReader): Link {
  const flags = message.u32(8);
  const link: { -readonly [K in keyof Link]: Link[K] } = {
    index: message.i32(4),
    name: "",
    up: (flags & IFF_UP) !== 0,
    running: (flags & IFF_RUNNING) !== 0,
    flags,
    mtu: 0,
  };
  const attributes = message.attributes(LINK_BODY_BYTES);
  while (attributes.next()) {
    switch (attributes.type) {
      case IFLA.IFNAME:
        link.name = attributes.string();
        break;
      case IFLA.MTU:
        link.mtu = attributes.u32();
        break;
      case IFLA.ADDRESS: {
        const mac = macText(attributes.bytes());
        if (mac !== undefined) link.mac = mac;
        break;
      }
      case IFLA.LINK:
        link.parent = attributes.i32();
        break;
      case IFLA.LINK_NETNSID:
        link.parentNamespaceId = attributes.i32();
        break;
      case IFLA.MASTER:
        link.master = attributes.u32();
        break;
      case IFLA.PROP_LIST:
        link.altNames = decodeAltNames(attributes.nested());
        break;
      case IFLA.LINKINFO: {
        const info = attributes.nested();
        // The kernel sends IFLA_INFO_KIND before IFLA_INFO_DATA, so the link type is known in time.
        while (info.next())
          if (info.type === IFLA_INFO.KIND) link.kind = info.string();
          else if (info.type === IFLA_INFO.DATA && link.kind === "vxlan") link.vxlan = decodeVxlanData(info.nested());
          else if (info.type === IFLA_INFO.DATA && link.kind === "bridge")
            link.bridge = decodeBridgeOptions(info.nested());
          else if (info.type === IFLA_INFO.DATA) {
            const tunnel = decodeTunnelData(link.kind ?? "", info.nested());
            if (tunnel !== undefined) link.tunnel = tunnel;
          }
        break;
      }
    }
  }
  return link;
}

function decodeAltNames(properties: AttributeReader): string[] {
  const names: string[] = [];
  while (properties.next()) if (properties.type === IFLA.ALT_IFNAME) names.push(properties.string());
  return names;
}

function decodeBridgeOptions(options: AttributeReader): BridgeOptions {
  let calls = 0;
  let linkLocalLearning = true;
  while (options.next())
    if (BRIDGE_NF_CALL.includes(options.type)) calls += options.u8();
    else if (options.type === BRIDGE_BOOLOPT) linkLocalLearning = ((options.bytes()[0] ?? 0) & NO_LL_LEARN) === 0;
  return { callsNetfilter: calls === BRIDGE_NF_CALL.length, linkLocalLearning };
}

function writeCommon(writer: MessageWriter, link: { readonly mac?: string; readonly mtu?: number }): void {
  if (link.mac !== undefined) writer.attrBytes(IFLA.ADDRESS, macBytes(link.mac));
  if (link.mtu !== undefined) writer.attrU32(IFLA.MTU, link.mtu);
}

function writeName(writer: MessageWriter, name: string): void {
  if (name === "" || Buffer.byteLength(name) >= IFNAMSIZ) throw badArgument("interface name", name);
  writer.attrString(IFLA.IFNAME, name);
}
