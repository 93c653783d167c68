/**
 * A key of the v1 data model, which syncers emit, Typha caches and the calculation graph consumes. Each key has one
 * canonical path (see path.ts), and two keys are equal if their paths are equal.
 */
export type Key =
  | WorkloadEndpointKey
  | HostEndpointKey
  | PolicyKey
  // Identifies a tier, an ordered group of policies.
  | NamedKey<"Tier">
  // Identifies the rules of a profile. For the names of namespace profiles, see NAMESPACE_PROFILE_PREFIX.
  | NamedKey<"ProfileRules">
  // Identifies the labels that endpoints inherit from a profile. Labels and rules have separate keys because they
  // change independently.
  | NamedKey<"ProfileLabels">
  // Identifies a NetworkSet or GlobalNetworkSet. Its name is `namespace/name` for a NetworkSet, and `name#N` for a part
  // of a very large GlobalNetworkSet.
  | NamedKey<"NetworkSet">
  // Identifies an IP pool by its CIDR rather than its resource name.
  | CidrKey<"IPPool">
  // Identifies an IPAM block.
  | CidrKey<"Block">
  | BlockAffinityKey
  | HostConfigKey
  // Identifies a cluster-wide setting. The value is a string. Its name is that of a Felix or ClusterInformation
  // parameter, such as "LogSeverityScreen".
  | NamedKey<"GlobalConfig">
  // Identifies the datastore's ready flag. Clients wait while its value is false.
  | SingletonKey<"ReadyFlag">
  | WireguardKey
  | ResourceKey
  // Identifies a Service address that nodes advertise as a host route. Only the `bgp` stream has these. Its CIDR is a
  // canonical /32 or /128.
  | CidrKey<"ServiceAddress">
  // Identifies a group of equivalent workloads. A scoped stream has these instead of other hosts' workload endpoints.
  // Its name consists of Base64url characters and dots.
  | NamedKey<"PeerGroup">
  // Exists while a scoped stream moves a workload between peer groups. Their updates take effect at its deletion.
  | SingletonKey<"Regrouping">
  // Exists only in a scoped stream, which has what one node needs instead of the whole cluster.
  | SingletonKey<"Scope">
  // Identifies the cluster's object counts, which the client of a scoped stream cannot compute.
  | SingletonKey<"ClusterCounts">;

export type KeyType = Key["type"];

interface SingletonKey<Type> {
  readonly type: Type;
}

interface NamedKey<Type> {
  readonly type: Type;
  readonly name: string;
}

interface CidrKey<Type> {
  readonly type: Type;
  /** A CIDR without host bits. */
  readonly cidr: string;
}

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
