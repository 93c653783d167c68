/** The sources of routes, highest priority first. If several classes request the same route, the first one wins. */
export const ROUTE_CLASSES = [
  "local-workload",
  "wireguard",
  "vxlan-same-subnet",
  "vxlan-tunnel",
  "ipip-same-subnet",
  "ipip-tunnel",
  "no-encap",
  "blackhole-vxlan",
  "blackhole-ipip",
  "blackhole-no-encap",
] as const;

export type RouteClass = (typeof ROUTE_CLASSES)[number];

/** A desired route, without its output interface. */
export interface RouteTarget {
  /** The destination, as a canonical CIDR. */
  readonly destination: string;
  readonly protocol: number;
  readonly metric: number;
  readonly type: "unicast" | "blackhole";
  readonly scope: "link" | "universe";
  readonly source?: string;
  readonly via?: string;
  readonly onlink?: boolean;
  /** The route MTU in bytes. Set for routes through a tunnel. */
  readonly mtu?: number;
}

/** Placeholder interface name for routes without an output interface, such as blackholes. */
export const NO_INTERFACE = "";
