/**
 * A key of the v1 data model, which syncers emit, Typha caches and the calculation graph consumes. Each key has one
 * canonical path (see path.ts), and two keys are equal if their paths are equal.
 */
export type Key =
  | WorkloadEndpointKey
  | HostEndpointKey
  | PolicyKey
  | TierKey
  | ProfileRulesKey
  | ProfileLabelsKey
  | NetworkSetKey
  | IPPoolKey
  | BlockKey
  | BlockAffinityKey
  | HostConfigKey
  | GlobalConfigKey
  | ReadyFlagKey
  | WireguardKey
  | ResourceKey
  | ServiceAddressKey
  | PeerGroupKey
  | RegroupingKey
  | ScopeKey
  | ClusterCountsKey;

export type KeyType = Key["type"];

/** Identifies a network interface of a workload. */
export interface WorkloadEndpointKey {
  readonly type: "WorkloadEndpoint";
  /** The name of the node that runs the workload. */
  readonly hostname: string;
  /** The orchestrator ID, which is "k8s" for pods. */
  readonly orchestrator: string;
  /** The workload ID, which is `namespace/pod` for pods. */
  readonly workload: string;
  /** The endpoint ID, which is "eth0" for pods. */
  readonly endpoint: string;
}

/** Identifies a host endpoint: an interface or address of the host itself. */
export interface HostEndpointKey {
  readonly type: "HostEndpoint";
  readonly hostname: string;
  /** The name of the HostEndpoint resource. */
  readonly endpoint: string;
}

/** The resource kinds that convert to v1 policies. Staged policies are not enforced. */
export const POLICY_KINDS = {
  NetworkPolicy: { namespaced: true, staged: false },
  GlobalNetworkPolicy: { namespaced: false, staged: false },
  KubernetesNetworkPolicy: { namespaced: true, staged: false },
  KubernetesClusterNetworkPolicy: { namespaced: false, staged: false },
  KubernetesAdminNetworkPolicy: { namespaced: false, staged: false },
  KubernetesBaselineAdminNetworkPolicy: { namespaced: false, staged: false },
  StagedNetworkPolicy: { namespaced: true, staged: true },
  StagedGlobalNetworkPolicy: { namespaced: false, staged: true },
  StagedKubernetesNetworkPolicy: { namespaced: true, staged: true },
};

export type PolicyKind = keyof typeof POLICY_KINDS;

/** Identifies a policy. Policy names are unique only within a kind and namespace. */
export interface PolicyKey {
  readonly type: "Policy";
  readonly kind: PolicyKind;
  /** The policy's namespace. Empty for global policies. */
  readonly namespace: string;
  readonly name: string;
}

/** Identifies a tier, an ordered group of policies. */
export interface TierKey {
  readonly type: "Tier";
  readonly name: string;
}

/** Identifies the rules of a profile. For the names of namespace profiles, see {@link NAMESPACE_PROFILE_PREFIX}. */
export interface ProfileRulesKey {
  readonly type: "ProfileRules";
  readonly name: string;
}

/**
 * Identifies the labels that endpoints inherit from a profile. Labels and rules have separate keys because they change
 * independently.
 */
export interface ProfileLabelsKey {
  readonly type: "ProfileLabels";
  readonly name: string;
}

/** Identifies a NetworkSet or GlobalNetworkSet. */
export interface NetworkSetKey {
  readonly type: "NetworkSet";
  /**
   * The name of a GlobalNetworkSet (`name#N` for a part of a very large one), or the `namespace/name` of a NetworkSet.
   */
  readonly name: string;
}

/** Identifies an IP pool by its CIDR rather than its resource name. */
export interface IPPoolKey {
  readonly type: "IPPool";
  /** The pool's CIDR, without host bits. */
  readonly cidr: string;
}

/** Identifies an IPAM block. */
export interface BlockKey {
  readonly type: "Block";
  /** The block's CIDR, without host bits. */
  readonly cidr: string;
}

/** Identifies the assignment of an IPAM block to a host, or to a virtual owner such as a load balancer. */
export interface BlockAffinityKey {
  readonly type: "BlockAffinity";
  readonly affinityType: "host" | "virtual";
  readonly host: string;
  /** The block's CIDR, without host bits. */
  readonly cidr: string;
}

/** Identifies a per-host setting or tunnel address. The value is a string, and overrides the global setting. */
export interface HostConfigKey {
  readonly type: "HostConfig";
  readonly hostname: string;
  readonly name: string;
}

/** Identifies a cluster-wide setting. The value is a string. */
export interface GlobalConfigKey {
  readonly type: "GlobalConfig";
  /** The name of a Felix or ClusterInformation parameter, such as "LogSeverityScreen". */
  readonly name: string;
}

/** Identifies the datastore's ready flag. Clients wait while its value is false. */
export interface ReadyFlagKey {
  readonly type: "ReadyFlag";
}

/** Identifies a host's WireGuard public keys and interface addresses, for both IP families. */
export interface WireguardKey {
  readonly type: "Wireguard";
  readonly hostname: string;
}

/** The resource kinds that are sent to clients unconverted, under a {@link ResourceKey}, and their names in paths. */
export const RESOURCE_PLURALS = {
  Node: "nodes",
  Profile: "profiles",
  BGPPeer: "bgppeers",
  BGPConfiguration: "bgpconfigurations",
  BGPFilter: "bgpfilters",
  FelixConfiguration: "felixconfigurations",
  CalicoNodeStatus: "caliconodestatuses",
  KubernetesService: "kubernetesservices",
  KubernetesEndpointSlice: "kubernetesendpointslices",
};

export type ResourceKind = keyof typeof RESOURCE_PLURALS;

/** Identifies a resource that is sent to clients in its v3 or Kubernetes format. */
export interface ResourceKey {
  readonly type: "Resource";
  readonly kind: ResourceKind;
  /** The resource's namespace. Empty for cluster-scoped kinds. */
  readonly namespace: string;
  readonly name: string;
}

/** Identifies a Service address that nodes advertise as a host route. Only the `bgp` stream has these. */
interface ServiceAddressKey {
  readonly type: "ServiceAddress";
  /** A canonical /32 or /128. */
  readonly cidr: string;
}

/** Identifies a group of equivalent workloads. A scoped stream has these instead of other hosts' workload endpoints. */
export interface PeerGroupKey {
  readonly type: "PeerGroup";
  /** Base64url characters and dots. */
  readonly name: string;
}

/** Exists while a scoped stream moves a workload between peer groups. Their updates take effect at its deletion. */
export interface RegroupingKey {
  readonly type: "Regrouping";
}

/** Exists only in a scoped stream, which has what one node needs instead of the whole cluster. */
export interface ScopeKey {
  readonly type: "Scope";
}

/** Identifies the cluster's object counts, which the client of a scoped stream cannot compute. */
export interface ClusterCountsKey {
  readonly type: "ClusterCounts";
}
