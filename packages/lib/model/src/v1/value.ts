/**
 * The values of the v1 data model, with Calico's JSON field names. They are immutable, so caches, diffs and the
 * calculation graph can share them.
 */
import * as v from "valibot";
import {
  anyCaseOf,
  boolean,
  constraint,
  expected,
  type Infer,
  inspect,
  integer,
  list,
  number,
  object,
  oneOf,
  record,
  refine,
  required,
  type Schema,
  string,
  unique,
} from "../schema/builders.ts";
import {
  addressOf,
  canonicalHostNet,
  hostInterface,
  macAddress,
  masked,
  net,
  netOf,
  nonEmpty,
  notLinkLocal,
  orEmpty,
  portNumber,
  v1Name,
  v1Selector,
  wireguardKey,
} from "../schema/formats.ts";
import { allocationsHaveOwners } from "../v3/ipam.ts";
import { anyResource } from "../v3/resource.ts";
import type { KeyType } from "./key.ts";
import type { Protocol } from "./protocol.ts";
import { domainPattern } from "./domain-name.ts";
import { labelMap, rule } from "./rule.ts";

const endpointPort = object({
  name: required(string(v1Name)),
  protocol: required<Protocol>(oneOf("tcp", "udp", "sctp")),
  port: required(portNumber),
});
/** A port that rules can refer to by name. */
export type EndpointPort = Infer<typeof endpointPort>;

function maxQosValue(name: string): number {
  if (name === "dscp") return 63;
  // The kernel stores packet and connection counts in 32 bits.
  return /Packet|Connections/.test(name) ? 0xffff_ffff : Number.MAX_SAFE_INTEGER;
}

const qosControls = refine(
  record(v.optional(integer(0))),
  inspect((controls, report) => {
    for (const [name, value = 0] of Object.entries(controls))
      if (value > maxQosValue(name)) report(`Expected at most ${maxQosValue(name)}, found ${value}`, name);
  }),
);
/** QoS limits by name, such as `ingressBandwidth`, in bits, packets or connections. Rates are per second. */
export type QoSControls = Infer<typeof qosControls>;

const workloadEndpoint = object({
  /** "active" or "inactive". An inactive endpoint drops all traffic. */
  state: expected(string()),
  /** The name of the workload's host-side interface. */
  name: required(string(nonEmpty)),
  active_instance_id: string(),
  /** For a Kubernetes pod, the `uidHash` of the UID by which the container runtime knows it. */
  uid_hash: integer(0),
  mac: v.nullable(string(orEmpty(macAddress))),
  /** The endpoint's profiles, which are evaluated in order after the policies. */
  profile_ids: expected(list(string(nonEmpty))),
  ipv4_nets: expected(list(string(netOf(4)))),
  ipv6_nets: expected(list(string(netOf(6)))),
  labels: expected(labelMap),
  ipv4_gateway: string(orEmpty(addressOf(4))),
  ipv6_gateway: string(orEmpty(addressOf(6))),
  ports: list(endpointPort),
  generate_name: string(),
  /** Source addresses that the workload may use in addition to its own. */
  allow_spoofed_source_ips: list(string(net)),
  annotations: labelMap,
  qosControls,
});
export type WorkloadEndpoint = Infer<typeof workloadEndpoint>;

const hostEndpoint = object({
  /** The interface name, "*" for all interfaces, or "" to find the interface by its expected addresses. */
  name: expected(string(hostInterface)),
  /** The addresses expected on the interface. They also represent the endpoint in IP sets. */
  expected_ipv4_addrs: expected(list(string(addressOf(4)))),
  expected_ipv6_addrs: expected(list(string(addressOf(6)))),
  labels: expected(labelMap),
  profile_ids: expected(list(string(v1Name))),
  ports: list(endpointPort),
  qosControls,
});
export type HostEndpoint = Infer<typeof hostEndpoint>;

const ruleLists = { inbound_rules: expected(list(rule)), outbound_rules: expected(list(rule)) };

const policyFields = {
  ...ruleLists,
  /** The policy's namespace. Absent for global policies. */
  namespace: string(),
  tier: expected(string(orEmpty(v1Name))),
  /** The policy's position in its tier, lowest first. A policy without an order is evaluated last. */
  order: number,
  /** Selects the endpoints to which the policy applies. For a namespaced policy, it includes a namespace term. */
  selector: expected(v1Selector),
  /** `untracked`, `pre_dnat` and `apply_on_forward` only affect host endpoints. */
  untracked: boolean,
  pre_dnat: boolean,
  apply_on_forward: boolean,
  /** The traffic directions to which the policy applies. Empty or absent means both. */
  types: list<string>(anyCaseOf("ingress", "egress")),
  performance_hints: list<string>(oneOf("AssumeNeededOnEveryNode"), unique),
  staged_action: string(),
  annotations: labelMap,
};
const oneHook = constraint<{ readonly untracked?: boolean; readonly pre_dnat?: boolean }>({
  message: "untracked and pre_dnat are mutually exclusive",
  field: "pre_dnat",
  violated: (value) => value.untracked === true && value.pre_dnat === true,
});

const rollback = object({
  /** The Unix time in milliseconds at which each agent reverts the change, by its own clock. */
  deadlineMs: required(integer(0, 8.64e15)),
  /** The version that returns. Absent if the change created the policy. */
  previous: object(policyFields, oneHook),
});
/** The way back from an unconfirmed change. */
export type Rollback = Infer<typeof rollback>;

const policy = object({ ...policyFields, rollback }, oneHook);
export type Policy = Infer<typeof policy>;

const tier = object({
  /** The tier's position in evaluation order, lowest first. A tier without an order is evaluated last. */
  order: number,
  /**
   * The action taken when a policy in the tier selects the endpoint but no rule allows, denies or passes the packet.
   */
  defaultAction: expected(oneOf("Deny", "Pass")),
});
export type Tier = Infer<typeof tier>;

const profileRules = object(ruleLists);
export type ProfileRules = Infer<typeof profileRules>;

const networkSet = object({
  nets: expected(list(string(net))),
  /** Domain name patterns, which count only for the egress allow rules of policies that select the set. */
  allowedEgressDomains: list(string(domainPattern)),
  labels: expected(labelMap),
  /** A namespaced network set inherits labels from its namespace's profile. */
  profile_ids: list(string(nonEmpty)),
});
export type NetworkSet = Infer<typeof networkSet>;

/** The IPIP or VXLAN mode of an IP pool. An empty string disables the encapsulation. */
const encapsulationMode = expected(oneOf("always", "cross-subnet", ""));

const ipPool = object({
  cidr: required(string(net, masked, notLinkLocal)),
  /** "tunl0" if IPIP is enabled, otherwise "". */
  ipip: expected(string()),
  ipip_mode: encapsulationMode,
  vxlan_mode: encapsulationMode,
  /** Whether to masquerade traffic from this pool to destinations outside all IP pools. */
  masquerade: expected(boolean),
  ipam: expected(boolean),
  /** Whether address assignment from the pool is disabled. Its routes and NAT rules stay in place. */
  disabled: expected(boolean),
  disableBGPExport: expected(boolean),
  assignment_mode: expected(oneOf("Automatic", "Manual")),
  /** The purposes for which the pool's addresses may be assigned. An empty list allows all of them. */
  allowed_uses: expected(list(string())),
});
export type IPPool = Infer<typeof ipPool>;

const blockAttribute = object({
  handle_id: v.nullable(string()),
  /** Details of the address owner, under keys such as "node", "pod", "namespace" and "type". */
  secondary: record(string()),
  alternateOwnerAttrs: record(string()),
  releasedAt: string(),
});
/** The owner of one or more addresses of a block. */
export type BlockAttribute = Infer<typeof blockAttribute>;

const block = object(
  {
    cidr: required(string(net, masked)),
    /** The owner of the IPAM block: "host:<node>" or "virtual:<name>". */
    affinity: v.nullable(string()),
    /** For each address, an index into `attributes`, or null if it is free. */
    allocations: expected(list(v.nullable(integer(0)))),
    /** The offsets of the free addresses within the block. */
    unallocated: expected(list(number)),
    attributes: expected(list(blockAttribute)),
    sequenceNumber: number,
    sequenceNumberForAllocation: record(number),
    deleted: boolean,
  },
  allocationsHaveOwners,
);
/** An IPAM block. In a stream, it lists only the addresses that nodes other than its owner have borrowed. */
export type Block = Infer<typeof block>;

/** Returns the owner from a block affinity of the form "host:<node>" or "virtual:<name>". */
export function blockOwner(affinity: string | null | undefined): string | undefined {
  for (const prefix of ["host:", "virtual:"])
    if (affinity?.startsWith(prefix)) return affinity.slice(prefix.length) || undefined;
  return undefined;
}

const blockAffinity = object({ state: string(), deleted: boolean });
export type BlockAffinity = Infer<typeof blockAffinity>;

const wireguard = object({
  interfaceIPv4Addr: string(orEmpty(addressOf(4))),
  publicKey: string(orEmpty(wireguardKey)),
  interfaceIPv6Addr: string(orEmpty(addressOf(6))),
  publicKeyV6: string(orEmpty(wireguardKey)),
});
export type Wireguard = Infer<typeof wireguard>;

const serviceAddress = object({
  /** The sorted names of the nodes that advertise the address. Absent if every node does. */
  nodes: list(string(nonEmpty)),
});

const peerGroup = object(
  {
    labels: expected(labelMap),
    profile_ids: expected(list(string(nonEmpty))),
    ports: list(endpointPort),
    /** An address is listed once for each workload that has it. */
    nets: required(list(string(canonicalHostNet))),
    /** The node of each entry of `nets`. */
    hosts: required(list(string(nonEmpty))),
    /** Whether the addresses come from an annotation; see `hasUnconfirmedAddresses`. */
    unconfirmed: boolean,
    /** Whether the workloads have `allow_spoofed_source_ips`. */
    spoofs: boolean,
    /** Marks a copy for rules with domain names. It lacks most labels, so policy selectors must not be matched against it. */
    reduced: boolean,
  },
  constraint({
    message: "Expected one host for each entry of nets",
    field: "hosts",
    violated: ({ hosts, nets }) => hosts.length !== nets.length,
  }),
);
/** The addresses of workloads with equal labels, profiles and ports. */
export type PeerGroup = Infer<typeof peerGroup>;

const scope = object({
  /** The namespaces for which the stream has every policy and profile that could apply to a static pod. */
  namespaces: required(list(string())),
  /**
   * True while a Kubernetes cluster has no policy other than staged ones. A node cannot tell this from its scope.
   * Absent if there is a policy.
   */
  clusterHasNoPolicy: boolean,
});
export type Scope = Infer<typeof scope>;

const count = required(integer(0));
const clusterCounts = object({
  hosts: count,
  workloadEndpoints: count,
  hostEndpoints: count,
  policies: count,
  profiles: count,
  tiers: count,
});
/** Cluster-wide object counts. */
export type ClusterCounts = Infer<typeof clusterCounts>;

/**
 * Schemas for the HostConfig values that describe a node's VXLAN tunnels. The agent parses other HostConfig values as
 * settings.
 */
export const TUNNEL_CONFIG_SCHEMAS: ReadonlyMap<string, Schema> = new Map([
  ["IPv4VXLANTunnelAddr", string(orEmpty(addressOf(4)))],
  ["IPv6VXLANTunnelAddr", string(orEmpty(addressOf(6)))],
  ["VXLANTunnelMACAddr", string(orEmpty(macAddress))],
  ["VXLANTunnelMACAddrV6", string(orEmpty(macAddress))],
]);

/** The schema of the value under each key type. Changing a shape changes the sync protocol. */
export const V1_VALUE_SCHEMAS = {
  WorkloadEndpoint: workloadEndpoint,
  HostEndpoint: hostEndpoint,
  Policy: policy,
  Tier: tier,
  ProfileRules: profileRules,
  ProfileLabels: labelMap,
  NetworkSet: networkSet,
  IPPool: ipPool,
  Block: block,
  BlockAffinity: blockAffinity,
  HostConfig: string(),
  GlobalConfig: string(),
  ReadyFlag: boolean,
  Wireguard: wireguard,
  Resource: anyResource,
  ServiceAddress: serviceAddress,
  PeerGroup: peerGroup,
  Regrouping: boolean,
  Scope: scope,
  ClusterCounts: clusterCounts,
} satisfies Record<KeyType, Schema>;

/** Maps each v1 key type to the type of its value. */
export type ValueOf = { [K in KeyType]: Infer<(typeof V1_VALUE_SCHEMAS)[K]> };
export type Value = ValueOf[KeyType];
/** Labels that the profile's endpoints inherit. An endpoint's own labels take precedence. */
export type ProfileLabels = ValueOf["ProfileLabels"];
