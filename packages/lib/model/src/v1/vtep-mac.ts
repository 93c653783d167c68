import { sha1 } from "@bulrush/base";

/** First byte of derived MAC addresses: locally administered, unicast. */
const MAC_PREFIX = 0x66;

/** Derives the MAC address of a node's VXLAN device from its name, so that all hosts agree on it without storing it. */
export function derivedVtepMac(node: string, family: 4 | 6): string {
  const bytes = [MAC_PREFIX, ...sha1(family === 4 ? node : `${node}-v6`).subarray(0, 5)];
  return bytes.map((byte) => byte.toString(16).padStart(2, "0")).join(":");
}
