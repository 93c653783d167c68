import { type Cidr, type Family, formatAddress, isHostCidr, parseCidr } from "@bulrush/ip";
import type { InterfaceAddress, Link } from "@bulrush/netlink";
import type { Interfaces } from "../../kernel/interfaces.ts";

/** A host interface's directly attached subnets in one IP family, with the addresses needed to send ARP or NDP. */
export interface HostNetwork {
  readonly family: Family;
  readonly device: number;
  readonly name: string;
  readonly mac: string;
  /** Source address on the interface. For IPv6 it is the link-local address, if there is one. */
  readonly from: string;
  /** The interface's subnets, excluding /32 and /128. */
  readonly subnets: readonly Cidr[];
}

const NO_MAC = "00:00:00:00:00:00";

/**
 * Returns the networks of the Ethernet interfaces that are up and not managed by the dataplane. Addresses that the
 * interface monitor excludes are ignored.
 */
export function hostNetworks(
  interfaces: Interfaces,
  links: readonly Link[],
  addresses: readonly InterfaceAddress[],
  isManaged: (name: string) => boolean,
): HostNetwork[] {
  const networks: HostNetwork[] = [];
  for (const { index: device, mac, name } of links) {
    const monitored = interfaces.get(name);
    if (mac === undefined || mac === NO_MAC || monitored?.up !== true || monitored.index !== device || isManaged(name))
      continue;
    for (const family of [4, 6] as const) {
      const subnets: Cidr[] = [];
      let from: string | undefined;
      for (const { address, device: addressDevice } of addresses) {
        const cidr = addressDevice === device ? parseCidr(address) : undefined;
        if (cidr?.family !== family) continue;
        const text = formatAddress(cidr);
        if (isLinkLocal(text)) from = text;
        else if (monitored.addresses.has(text)) {
          from ??= text;
          if (!isHostCidr(cidr)) subnets.push(cidr);
        }
      }
      if (from !== undefined && subnets.length > 0) networks.push({ family, device, name, mac, from, subnets });
    }
  }
  return networks;
}

function isLinkLocal(address: string): boolean {
  return address.startsWith("fe80:");
}
