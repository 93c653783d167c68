import type { PodCidrPoolSettings } from "../routes/pod-cidr-pools.ts";

/** The fixed limits of the last guard, for each namespace on one node. See docs/design/fail-closed.md. */
export interface GuardLimits {
  /** Maximum number of IP set members that repeat an address of the namespace's other IP sets. */
  readonly members: number;
  /** Maximum number of (policy, selected local endpoint) pairs. */
  readonly bindings: number;
  /** Maximum number of (address, port) pairs in the EndpointSlices of a namespace's Services that active rules name. */
  readonly serviceMembers: number;
  /** Maximum number of domain names that rules get from network sets. It also applies to the cluster-scoped policies. */
  readonly setDomains: number;
}

/** The host settings that the calculation graph depends on. Changing any of them requires a new graph. */
export interface CalcGraphConfig {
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
  /** The value of `DNSTrustedServers`: addresses, and Services as `k8s-service:NAMESPACE/NAME`. */
  readonly dnsTrustedServers: readonly string[];
  /** Whether `WorkloadSourceSpoofing` lets a workload send from other addresses than its own. */
  readonly allowSpoofedSources: boolean;
  /** Whether unknown pods are denied even while the cluster has no policy. */
  readonly alwaysFailClosed: boolean;
  readonly limits: GuardLimits;
  /** When set, the pod CIDRs of Nodes are implicit IP pools with these settings. */
  readonly podCidrPools?: PodCidrPoolSettings;
}

/**
 * Members that repeat an address of a namespace's other IP sets, not counting the copies that `FREE_COPIES` allows.
 * Beyond it, policies or addresses are rejected.
 */
const MAX_REPEATED_MEMBERS = 40_000;
/**
 * Pairs of a policy and a selected local endpoint, per namespace. Policies beyond it fail closed. A pair counts as one
 * eighth if the previous policy in the tier has the same selector.
 */
const MAX_BINDINGS = 15_000;
/** Address and port pairs in a namespace's Services that rules name. Beyond it, the largest are rejected. */
const MAX_SERVICE_MEMBERS = 50_000;
/**
 * Domain names that a namespace's rules get from network sets, counted separately for enforced and staged policies.
 * Sets that do not fit contribute no names.
 */
const MAX_SET_DOMAINS = 100_000;

/** Calico's defaults with all encapsulation disabled, so that no routes are computed. */
export const DEFAULT_CALC_CONFIG: CalcGraphConfig = {
  routeSource: "CalicoIPAM",
  ipipEnabled: false,
  vxlanEnabled: false,
  vxlanEnabledV6: false,
  wireguardEnabled: false,
  noEncapNeeded: false,
  programClusterRoutes: "EnabledIPIPOnly",
  explicitIPIPEnabled: undefined,
  explicitVXLANEnabled: undefined,
  dnsTrustedServers: ["k8s-service:kube-system/kube-dns"],
  allowSpoofedSources: false,
  alwaysFailClosed: false,
  limits: {
    members: MAX_REPEATED_MEMBERS,
    bindings: MAX_BINDINGS,
    serviceMembers: MAX_SERVICE_MEMBERS,
    setDomains: MAX_SET_DOMAINS,
  },
};
