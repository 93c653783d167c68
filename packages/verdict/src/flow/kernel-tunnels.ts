import type { Family } from "@bulrush/ip";
import type { TunnelTraffic } from "@bulrush/model";

/** A device that decapsulates packets without authenticating the sender. */
export interface TunnelDevice extends TunnelTraffic {
  /** The IP family of the outer packets. Absent for UDP, whose socket can serve both. */
  readonly family?: Family;
  /** The device's own outer address, if it has one. */
  readonly local?: string;
  /** The outer addresses to which the device sends, which can include multicast groups. */
  readonly peers: readonly string[];
}

/** The tunnel state of a running node. Addresses are canonical. */
export interface KernelTunnels {
  readonly tunnelDevices: readonly TunnelDevice[];
  /** The addresses of the node's interfaces. */
  readonly localAddresses: Pick<ReadonlySet<string>, "has">;
  /** Returns true if a Node lists the address. It replaces a search of all nodes for each packet. */
  readonly isNode: (address: string) => boolean;
}
