/** A network interface as reported by the kernel. */
export interface Link {
  readonly index: number;
  readonly name: string;
  /** The interface's alternative names, as systemd-udevd assigns them. Absent if there are none. */
  readonly altNames?: readonly string[];
  /** Administratively up (IFF_UP). */
  readonly up: boolean;
  /** Operationally up (IFF_RUNNING). */
  readonly running: boolean;
  /** Raw interface flags (IFF_* bits). */
  readonly flags: number;
  readonly mtu: number;
  /** MAC address such as "aa:bb:cc:dd:ee:ff". Absent unless the hardware address has six bytes. */
  readonly mac?: string;
  /** Link type such as "veth", "vxlan" or "bridge". Absent for physical and loopback interfaces. */
  readonly kind?: string;
  /** Index of the underlying interface, or of the peer for a veth. */
  readonly parent?: number;
  /** Tunnel settings. Present only for VXLAN devices. */
  readonly vxlan?: VxlanInfo;
  /** Tunnel settings of Geneve, BareUDP, GRE, ERSPAN and IP-in-IP devices. */
  readonly tunnel?: TunnelInfo;
  /** Index of the bridge or bond that the interface belongs to. */
  readonly master?: number;
  /** ID of the network namespace that holds `parent`, if that is another namespace (IFLA_LINK_NETNSID). */
  readonly parentNamespaceId?: number;
  /** The bridge options that affect packet filtering. Present only for bridges. */
  readonly bridge?: BridgeOptions;
}

/** The outer addresses and UDP port of a tunnel device. Each is absent if the device has none. */
export interface TunnelInfo {
  readonly local?: string;
  readonly remote?: string;
  readonly port?: number;
}

/** The options of a Linux bridge that affect packet filtering. */
export interface BridgeOptions {
  /**
   * If true, bridged packets traverse netfilter's IP hooks even when the bridge-nf-call sysctls are off. Corresponds to
   * the bridge options `nf_call_iptables` and `nf_call_ip6tables`.
   */
  readonly callsNetfilter: boolean;
  /**
   * If true, the bridge learns MAC addresses from LLDP and other link-local frames. It does so before any netfilter
   * hook can drop those frames.
   */
  readonly linkLocalLearning: boolean;
}

/** The peer of a veth interface. Any process with NET_ADMIN in the peer's network namespace can change these values. */
export interface VethPeer {
  readonly mac: string;
  /** Canonical IP addresses without a prefix length. */
  readonly addresses: readonly string[];
}

/** The settings of any link to create. The kernel generates a MAC address that is omitted. */
export interface NewLink {
  readonly name: string;
  readonly mac?: string;
  readonly mtu?: number;
  readonly up?: boolean;
}

/** A veth pair to create. */
export interface VethPair extends NewLink {
  readonly peer: Omit<NewLink, "up"> & {
    /** File descriptor of the network namespace in which to create the peer. Defaults to the current namespace. */
    readonly namespaceFd?: number;
  };
}

/** A device to create that needs no type-specific settings. Fails with EOPNOTSUPP if the kernel lacks the type. */
export interface PlainLink extends NewLink {
  /** Link type. An `ifb` device queues redirected traffic for shaping; `ipip` and `wireguard` are tunnels. */
  readonly kind: "ifb" | "ipip" | "wireguard";
}

/** A partial link update. Omitted fields are unchanged. */
export interface LinkChange extends Partial<NewLink> {
  /** New interface name. Older kernels can rename an interface only while it is down. */
  readonly name?: string;
  /** New filtering options. Valid only for bridges. */
  readonly bridge?: BridgeOptions;
}

/** A VXLAN device to create (RFC 7348). */
export interface VxlanLink extends NewLink {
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
