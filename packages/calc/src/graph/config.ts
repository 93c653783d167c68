import type { PodCidrPoolSettings } from "../routes/pod-cidr-pools.ts";

/**
 * Limits on the resources that one namespace's policies may use on one node. Each field has a `NamespaceMax*` setting.
 */
export interface NamespaceLimits {
  readonly ipSets: number;
  /**
   * Maximum total members of the IP sets for one namespace's selectors and named ports. This limit is in addition to a
   * base allowance that grows with the cluster.
   */
  readonly members: number;
  /**
   * Maximum total number of label conditions in the selectors of a namespace's policy rules. Identical selectors count
   * once.
   */
  readonly selectorTerms: number;
  /**
   * Maximum number of (policy, selected local endpoint) pairs per namespace. If a policy has the same selector and tier
   * as the policy evaluated before it, they share kernel rules, so each of its pairs counts as 1/8 of a pair.
   */
  readonly bindings: number;
  /** Maximum number of (address, port) pairs in the EndpointSlices of a namespace's Services that rules name. */
  readonly serviceMembers: number;
}

/** The host settings that the calculation graph depends on. Changing any of them requires a new graph. */
export interface CalcGraphConfig {
  /** Whether to omit IP set members that a broader CIDR covers, because nftables rejects overlaps. Defaults to true. */
  readonly suppressOverlaps: boolean;
  /** Source of workload routes: IPAM blocks plus local workloads, or the addresses of all workloads. */
  readonly routeSource: "CalicoIPAM" | "WorkloadIPs";
  /**
   * Whether IPIP is in use. Routes are computed only if IPIP, VXLAN, WireGuard or an unencapsulated pool requires them.
   */
  readonly ipipEnabled: boolean;
  readonly vxlanEnabled: boolean;
  readonly vxlanEnabledV6: boolean;
  readonly wireguardEnabled: boolean;
  readonly noEncapNeeded: boolean;
  /** The types of IP pool for which the agent programs routes. */
  readonly programClusterRoutes: "Enabled" | "Disabled" | "EnabledIPIPOnly" | "EnabledNoEncapOnly";
  /** Explicit values of FELIX_IPINIPENABLED and FELIX_VXLANENABLED override the encapsulation derived from IP pools. */
  readonly explicitIPIPEnabled: boolean | undefined;
  readonly explicitVXLANEnabled: boolean | undefined;
  readonly limits: NamespaceLimits;
  /** When set, the pod CIDRs of Nodes are implicit IP pools with these settings. */
  readonly podCidrPools?: PodCidrPoolSettings;
}

/** Calico's defaults with all encapsulation disabled, so that no routes are computed. */
export const DEFAULT_CALC_CONFIG: CalcGraphConfig = {
  suppressOverlaps: true,
  routeSource: "CalicoIPAM",
  ipipEnabled: false,
  vxlanEnabled: false,
  vxlanEnabledV6: false,
  wireguardEnabled: false,
  noEncapNeeded: false,
  programClusterRoutes: "EnabledIPIPOnly",
  explicitIPIPEnabled: undefined,
  explicitVXLANEnabled: undefined,
  limits: { ipSets: 2000, members: 100_000, selectorTerms: 20_000, bindings: 50_000, serviceMembers: 50_000 },
};
