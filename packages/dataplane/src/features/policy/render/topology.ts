/** The host and cluster features in use, which determine the top-level chains and rules to render. */
export interface Topology {
  /** True if pod interfaces may have names that lack a workload interface prefix such as "cali". */
  readonly discoveredPods: boolean;
  /** At least one bridge carries pods. */
  readonly podBridges: boolean;
  /** Pods without an endpoint are allowed, because the cluster has no policy or enforcement is paused. */
  readonly allowsUnknownPods: boolean;
  /** The policy guards only count, because the cluster has no policy and another pod network. */
  readonly guardsOnlyCount: boolean;
  /** At least one host endpoint is bound to an interface or is a wildcard. */
  readonly hostEndpoints: boolean;
  /** At least one workload is administratively down. */
  readonly adminDown: boolean;
  /** At least one workload has a packet rate limit. */
  readonly packetRates: boolean;
  /** At least one workload has a connection limit. */
  readonly connectionLimits: boolean;
  /** IPv4 and IPv6 Service CIDRs that are subject to routing loop prevention. */
  readonly serviceCidrs: readonly string[];
  /** The `listenPort` of the default BGPConfiguration. */
  readonly bgpPort?: number | undefined;
  /** At least one IP pool uses IPIP. */
  readonly ipip: boolean;
  /** Whether any IP pool uses VXLAN, by IP family. */
  readonly vxlan: { readonly 4: boolean; readonly 6: boolean };
  /** This host has an IPIP tunnel address. */
  readonly ipipAddress: boolean;
  /** Whether this host has a VXLAN tunnel address, by IP family. */
  readonly tunnelAddress: { readonly 4: boolean; readonly 6: boolean };
  /** Whether any local endpoint has a DSCP, by IP family. */
  readonly dscp: { readonly 4: boolean; readonly 6: boolean };
  /** Whether any IP pool has outgoing NAT enabled, by IP family. */
  readonly masquerade: { readonly 4: boolean; readonly 6: boolean };
  /** How open connections are judged again, or `undefined` if they are not. */
  readonly recheck: RecheckMode | undefined;
}

export interface RecheckMode {
  /** Conntrack may have recorded a connection in reverse, so the `mirror` layer is needed. */
  readonly isMirrored: boolean;
  /** The policy may be older than the connections, so only those that are already denied are judged. */
  readonly isOutdated: boolean;
  /** The interfaces that lead to other hosts have different host policies. */
  readonly isMultihomed: boolean;
}

export const EMPTY_TOPOLOGY: Topology = {
  discoveredPods: false,
  podBridges: false,
  allowsUnknownPods: false,
  guardsOnlyCount: false,
  hostEndpoints: false,
  adminDown: false,
  packetRates: false,
  connectionLimits: false,
  serviceCidrs: [],
  ipip: false,
  ipipAddress: false,
  vxlan: { 4: false, 6: false },
  tunnelAddress: { 4: false, 6: false },
  dscp: { 4: false, 6: false },
  masquerade: { 4: false, 6: false },
  recheck: undefined,
};

/** Names of the chains that belong to no single endpoint or policy, without the layer prefix. */
export const CHAIN = {
  prerouting: "cali-PREROUTING",
  input: "cali-INPUT",
  forward: "cali-FORWARD",
  relay: "cali-relay",
  output: "cali-OUTPUT",
  postrouting: "cali-POSTROUTING",
  rpfSkip: "cali-rpf-skip",
  workloadToHost: "cali-wl-to-host",
  fromWorkload: "cali-from-wl-dispatch",
  toWorkload: "cali-to-wl-dispatch",
  accepted: "cali-accepted",
  passed: "cali-passed",
  reject: "cali-reject",
  egressDscp: "cali-egress-dscp",
  adminDown: "cali-admin-down",
  packetRate: "cali-packet-rate",
  fromHost: "cali-from-host-endpoint",
  toHost: "cali-to-host-endpoint",
  fromHostForward: "cali-from-hep-forward",
  toHostForward: "cali-to-hep-forward",
  cidrBlock: "cali-cidr-block",
  tunnelPeers: "cali-tunnel-peers",
  tunnelInput: "cali-tunnel-input",
  tunnelTransit: "cali-tunnel-transit",
  failsafeIn: "cali-failsafe-in",
  failsafeOut: "cali-failsafe-out",
} as const;
