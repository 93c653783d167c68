import { type Family, parseCidr } from "@bulrush/ip";
import type { InterfaceAddress, Link, RouteOperation } from "@bulrush/netlink";

/** Plans the operation that sets the link's MTU and brings it up, if needed. */
export function planLink(link: Link, mtu: number): RouteOperation[] {
  if (link.mtu === mtu && link.up) return [];
  return [{ kind: "change-link", link: link.index, change: { mtu, up: true } }];
}

/** Plans the operations that make `desired` the device's only address in the IP family. "" means no address. */
export function planAddresses(
  device: number,
  desired: string,
  actual: readonly InterfaceAddress[],
  family: Family,
): RouteOperation[] {
  const hostCidr = desired === "" ? undefined : `${desired}/${family === 4 ? 32 : 128}`;
  const stale: RouteOperation[] = [];
  let exists = hostCidr === undefined;
  for (const address of actual) {
    if (address.device !== device || parseCidr(address.address)?.family !== family) continue;
    if (address.address === hostCidr) exists = true;
    // Keep the kernel's link-local address, which IPv6 needs.
    else if (!address.address.startsWith("fe80:")) stale.push({ kind: "delete-address", address });
  }
  if (exists || hostCidr === undefined) return stale;
  // Delete stale addresses last: the kernel drops a device's routes when its last IPv4 address is removed.
  return [{ kind: "replace-address", address: { device, address: hostCidr, noDad: true } }, ...stale];
}
