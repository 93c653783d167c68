import type { PodCidrPoolSettings } from "../routes/pod-cidr-pools.ts";

/** The limits of the last guard, for each namespace on one node. See docs/design/fail-closed.md. */
export interface GuardLimits {
  /** Maximum number of IP set members that repeat an address of the namespace's other IP sets. */
  readonly members: number;
  /** The number of IP sets that may hold the address of one of the namespace's own pods before it counts as repeated. */
  readonly ownPodCopies: number;
  /** The same for a pod of another namespace. */
  readonly otherPodCopies: number;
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
 * Members that repeat an address of a namespace's other IP sets, not counting the free copies of each address.
 * Beyond it, policies or addresses are rejected.
 */
const MAX_REPEATED_MEMBERS = 40_000;
/**
 * Room for ten policies that each select all pods of their namespace in another way, and reach them on two named
 * ports. It is a number of copies, so that an autoscaler cannot cross it. Further copies count as repeated.
 */
const OWN_POD_COPIES = 32;
/** Lower, because a tenant needs no pods of its own to select those of the whole cluster. */
const OTHER_POD_COPIES = 16;
/**
 * Pairs of a policy and a selected local endpoint, per namespace. Policies beyond it fail closed. A pair counts as one
 * eighth if the previous policy in the tier has the same selector.
 */
const MAX_BINDINGS = 15_000;
/**
 * Address and port pairs in a namespace's Services that rules name: three ports of 25,000 dual-stack pods. Beyond it,
 * the largest are rejected. It is no number of copies, because a tenant can write EndpointSlices without running pods.
 */
const MAX_SERVICE_MEMBERS = 150_000;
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
    ownPodCopies: OWN_POD_COPIES,
    otherPodCopies: OTHER_POD_COPIES,
    bindings: MAX_BINDINGS,
    serviceMembers: MAX_SERVICE_MEMBERS,
    setDomains: MAX_SET_DOMAINS,
  },
};

/** The counts of a namespace's budget that the limits follow. */
type FollowedCounts = Readonly<Record<"rules" | "addresses", number>>;

/**
 * Returns the limits for a budget. They grow in proportion to it. A budget below the default does not lower them,
 * because admission cannot warn of a limit that only a node can count.
 */
export function guardLimits(budget: FollowedCounts, defaults: FollowedCounts): GuardLimits {
  const scaled = (limit: number, count: keyof FollowedCounts): number =>
    Math.max(limit, Math.floor((limit * budget[count]) / defaults[count]));
  return {
    members: scaled(MAX_REPEATED_MEMBERS, "addresses"),
    ownPodCopies: scaled(OWN_POD_COPIES, "addresses"),
    otherPodCopies: scaled(OTHER_POD_COPIES, "addresses"),
    bindings: scaled(MAX_BINDINGS, "rules"),
    serviceMembers: scaled(MAX_SERVICE_MEMBERS, "addresses"),
    setDomains: scaled(MAX_SET_DOMAINS, "rules"),
  };
}

/** Formats the end of a rejection's reason. `count` is a lower bound, because a guard stops counting at its limit. */
export function excessText(count: number, unit: string, limit: number, follows: keyof FollowedCounts): string {
  const [amount, allowed] = [count, limit].map((value) => Math.ceil(value).toLocaleString("en-US"));
  return `at least ${amount} ${unit}, and the limit is ${allowed}. An administrator can raise "${follows}" in BULRUSH_BUDGET`;
}
