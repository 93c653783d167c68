/** A VXLAN device to create (RFC 7348). */
export interface VxlanLink {
  readonly name: string;
  readonly mac?: string;
  readonly mtu?: number;
  readonly up?: boolean;
  /** VXLAN network identifier, from 0 to 16777215. */
  readonly vni: number;
  /** UDP port on which the local and remote tunnel endpoints listen. */
  readonly port: number;
  /** Source address of the outer packets. It determines the tunnel's IP family. */
  readonly local?: string;
  /** Index of the underlay interface. By default, the routing table selects the interface. */
  readonly parent?: number;
  /** Learns remote MAC addresses from received packets. Defaults to false, which requires static FDB entries. */
  readonly learning?: boolean;
}

/** The settings of a VXLAN device as reported by the kernel. */
export interface VxlanInfo {
  readonly vni: number;
  readonly port: number;
  readonly local?: string;
  readonly parent?: number;
  /** Default tunnel destination: a multicast group or a single remote address. */
  readonly group?: string;
  readonly learning: boolean;
  readonly l2miss: boolean;
  /** Whether the VXLAN Group Based Policy extension is enabled. */
  readonly gbp: boolean;
  /** Whether the device is flow-based, taking its tunnel parameters from each packet's metadata. */
  readonly external: boolean;
}
