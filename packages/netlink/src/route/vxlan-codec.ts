import { addressBytes } from "@bulrush/ip";
import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { addressText, badArgument, mustAddress } from "./text-codec.ts";
import type { VxlanInfo, VxlanLink } from "./link.ts";

/** VXLAN link attribute types (linux/if_link.h). */
const IFLA_VXLAN = {
  ID: 1,
  GROUP: 2,
  LINK: 3,
  LOCAL: 4,
  LEARNING: 7,
  L2MISS: 13,
  PORT: 15,
  GROUP6: 16,
  LOCAL6: 17,
  GBP: 23,
  COLLECT_METADATA: 25,
} as const;

/** The largest 24-bit VXLAN network identifier. A larger one is rejected. */
const MAX_VNI = 0xffffff;

/** Encodes the VXLAN settings that are nested in IFLA_INFO_DATA. */
export function writeVxlanData(writer: MessageWriter, vxlan: VxlanLink): void {
  if (!(vxlan.vni >= 0 && vxlan.vni <= MAX_VNI)) throw badArgument("VXLAN network identifier", vxlan.vni);
  writer.attrU32(IFLA_VXLAN.ID, vxlan.vni);
  if (vxlan.parent !== undefined) writer.attrU32(IFLA_VXLAN.LINK, vxlan.parent);
  if (vxlan.local !== undefined) {
    const local = mustAddress(vxlan.local);
    writer.attrBytes(local.family === 4 ? IFLA_VXLAN.LOCAL : IFLA_VXLAN.LOCAL6, addressBytes(local));
  }
  writer.attrU8(IFLA_VXLAN.LEARNING, vxlan.learning === true ? 1 : 0);
  writer.attrU16be(IFLA_VXLAN.PORT, vxlan.port);
}

export function decodeVxlanData(attributes: AttributeReader): VxlanInfo {
  const parent = attributes.find(IFLA_VXLAN.LINK)?.u32() ?? 0;
  const local = attributes.find(IFLA_VXLAN.LOCAL) ?? attributes.find(IFLA_VXLAN.LOCAL6);
  const group = attributes.find(IFLA_VXLAN.GROUP) ?? attributes.find(IFLA_VXLAN.GROUP6);
  const metadata = attributes.find(IFLA_VXLAN.COLLECT_METADATA);
  return {
    vni: attributes.find(IFLA_VXLAN.ID)?.u32() ?? 0,
    port: attributes.find(IFLA_VXLAN.PORT)?.u16be() ?? 0,
    learning: Boolean(attributes.find(IFLA_VXLAN.LEARNING)?.u8()),
    l2miss: Boolean(attributes.find(IFLA_VXLAN.L2MISS)?.u8()),
    // A flag attribute has no payload; its presence means true.
    gbp: attributes.find(IFLA_VXLAN.GBP) !== undefined,
    external: metadata !== undefined && (metadata.length === 0 || metadata.u8() !== 0),
    ...(parent !== 0 && { parent }),
    ...(local && { local: addressText(local.bytes()) ?? "" }),
    ...(group && { group: addressText(group.bytes()) ?? "" }),
  };
}
