import type { VxlanInfo } from "./vxlan.ts";

/** A network device as the kernel lists it. */
export interface Link {
  readonly index: number;
  readonly name: string;
  /** Administratively up (IFF_UP). */
  readonly up: boolean;
  /** Operationally up (IFF_RUNNING). */
  readonly running: boolean;
  /** All IFF_ bits. */
  readonly flags: number;
  readonly mtu: number;
  /** "aa:bb:cc:dd:ee:ff", where the device has a six-byte address. */
  readonly mac?: string;
  /** "veth", "vxlan", "bridge"; missing for plain devices. */
  readonly kind?: string;
  /** Index of the device below, or of a veth's other end. */
  readonly parent?: number;
  /** Of kind "vxlan". */
  readonly vxlan?: VxlanInfo;
  /** Index of the bridge or bond that it is part of. */
  readonly master?: number;
  /** ID of the network namespace that holds `parent`, if that is another namespace (IFLA_LINK_NETNSID). */
  readonly parentNamespaceId?: number;
  /** Only for kind "bridge". */
  readonly bridge?: BridgeOptions;
}

/** The options of a Linux bridge that affect packet filtering. */
export interface BridgeOptions {
  /** Bridged packets pass the IP hooks regardless of the sysctls (`nf_call_iptables` and `nf_call_ip6tables`). */
  readonly callsNetfilter: boolean;
  /** MAC addresses are learned from LLDP and other link-local frames, which no bridge hook sees first. */
  readonly linkLocalLearning: boolean;
}

/** The other end of a veth pair. A process with NET_ADMIN in that namespace controls these values. */
export interface VethPeer {
  readonly mac: string;
  /** Canonical IP addresses without a prefix length. */
  readonly addresses: readonly string[];
}

/** A veth pair to make. Addresses of the hardware kind are the kernel's choice where they are not given. */
export interface VethPair {
  readonly name: string;
  readonly mac?: string;
  readonly mtu?: number;
  readonly up?: boolean;
  readonly peer: {
    readonly name: string;
    readonly mac?: string;
    readonly mtu?: number;
    /** An open file descriptor of the namespace that gets the peer. Default: this one. */
    readonly namespaceFd?: number;
  };
}

/** A device of a kind that is made without settings of its own. A kind that the kernel lacks is refused: EOPNOTSUPP. */
export interface PlainLink {
  readonly name: string;
  /** What arrives at an `ifb` leaves by its queue; `ipip` and `wireguard` are tunnels. */
  readonly kind: "ifb" | "ipip" | "wireguard";
  readonly mtu?: number;
  readonly up?: boolean;
}

/** What to change of a link: only what is given. */
export interface LinkChange {
  readonly up?: boolean;
  readonly mtu?: number;
  readonly mac?: string;
  /** New name; the device must be down for it on older kernels. */
  readonly name?: string;
  /** Moves the device to this namespace (an open file descriptor). It arrives down. */
  readonly namespaceFd?: number;
  /** Only for kind "bridge". */
  readonly bridge?: BridgeOptions;
  /** Index of the bridge to join; 0 leaves it. */
  readonly master?: number;
}
