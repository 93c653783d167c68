import { DataplaneState } from "@bulrush/calc";
import type {
  DataplaneHostEndpoint,
  DataplanePolicy,
  DataplaneRule,
  DataplaneWorkloadEndpoint,
  Encapsulation,
  HostEndpointUpdate,
  IPSetType,
  PolicyID,
  RouteUpdate,
  TierInfo,
  ToDataplane,
  WorkloadEndpointUpdate,
} from "@bulrush/proto";

/** Builders of dataplane messages for tests. Omitted fields get minimal defaults. */

export function rule(action: DataplaneRule["action"], fields: Partial<DataplaneRule> = {}): DataplaneRule {
  return { action, ip_version: "ANY", rule_id: "0000000000000000", ...fields };
}

/** Parses a short policy name such as "gnp/name" or "np/namespace/name". `kind` overrides the prefix's kind. */
export function policyId(shortName: string, kind?: PolicyID["kind"]): PolicyID {
  const [short, first, second] = shortName.split("/");
  const global = short === "gnp" || short === "sgnp";
  const kinds: Readonly<Record<string, PolicyID["kind"]>> = {
    gnp: "GlobalNetworkPolicy",
    np: "NetworkPolicy",
    knp: "KubernetesNetworkPolicy",
    sgnp: "StagedGlobalNetworkPolicy",
    snp: "StagedNetworkPolicy",
  };
  return {
    name: (global ? first : second) ?? "",
    namespace: global ? "" : (first ?? ""),
    kind: kind ?? kinds[short ?? ""] ?? "GlobalNetworkPolicy",
  };
}

export function policy(
  id: PolicyID,
  inbound: readonly DataplaneRule[],
  outbound: readonly DataplaneRule[] = [],
  fields: Partial<DataplanePolicy> = {},
): ToDataplane {
  return {
    msg: "ActivePolicyUpdate",
    id,
    policy: {
      inbound_rules: inbound,
      outbound_rules: outbound,
      untracked: false,
      pre_dnat: false,
      namespace: id.namespace,
      tier: "default",
      // Use a unique selector, because policies that share a selector are grouped into one chain.
      original_selector: `policy == '${id.namespace}/${id.name}'`,
      perf_hints: [],
      ...fields,
    },
  };
}

export function profile(
  id: string,
  inbound: readonly DataplaneRule[],
  outbound: readonly DataplaneRule[] = [],
): ToDataplane {
  return { msg: "ActiveProfileUpdate", id, profile: { inbound_rules: inbound, outbound_rules: outbound } };
}

export function ipSet(id: string, type: IPSetType, ...members: readonly string[]): ToDataplane {
  return { msg: "IPSetUpdate", id, type, members };
}

export function ipSetDelta(id: string, added: readonly string[], removed: readonly string[] = []): ToDataplane {
  return { msg: "IPSetDeltaUpdate", id, added_members: added, removed_members: removed };
}

export function tier(
  name: string,
  ingress: readonly PolicyID[],
  egress: readonly PolicyID[] = [],
  defaultAction: TierInfo["default_action"] = "Deny",
): TierInfo {
  return { name, ingress_policies: ingress, egress_policies: egress, default_action: defaultAction };
}

/** Returns an update for workload endpoint `k8s default/<name> eth0` on interface `cali<name>`. */
export function workload(name: string, fields: Partial<DataplaneWorkloadEndpoint> = {}): WorkloadEndpointUpdate {
  return {
    msg: "WorkloadEndpointUpdate",
    id: { orchestrator: "k8s", workload: `default/${name}`, endpoint: "eth0" },
    endpoint: {
      state: "active",
      name: `cali${name}`,
      mac: "",
      profile_ids: [],
      ipv4_nets: [],
      ipv6_nets: [],
      tiers: [],
      allow_spoofed_source_prefixes: [],
      annotations: new Map(),
      qos_policies: [],
      ...fields,
    },
  };
}

/** Returns a RouteUpdate, by default for a remote workload in a VXLAN pool. */
export function clusterRoute(dst: string, fields: Partial<RouteUpdate> = {}): ToDataplane {
  return {
    msg: "RouteUpdate",
    dst,
    types: ["REMOTE_WORKLOAD"],
    ip_pool_type: "VXLAN",
    dst_node_name: "",
    dst_node_ip: "",
    same_subnet: false,
    nat_outgoing: false,
    local_workload: false,
    tunnel_type: { ipip: false, vxlan: false, wireguard: false },
    borrowed: false,
    ...fields,
  };
}

/** Returns a node's VXLAN tunnel endpoint (VTEP) update. `v4` and `v6` have the form "TUNNEL_IP, MAC, NODE_IP". */
export function tunnelEndpoint(node: string, v4: string | undefined, v6?: string): ToDataplane {
  const [ipv4, mac, host] = v4?.split(", ") ?? [];
  const [ipv6, mac6, host6] = v6?.split(", ") ?? [];
  return {
    msg: "VXLANTunnelEndpointUpdate",
    node,
    mac: mac ?? "",
    ipv4_addr: ipv4 ?? "",
    parent_device_ip: host ?? "",
    mac_v6: mac6 ?? "",
    ipv6_addr: ipv6 ?? "",
    parent_device_ipv6: host6 ?? "",
  };
}

export function encapsulation(fields: Partial<Encapsulation> = {}): ToDataplane {
  return {
    msg: "Encapsulation",
    ipip_enabled: false,
    vxlan_enabled: false,
    vxlan_enabled_v6: false,
    no_encap_needed: false,
    ...fields,
  };
}

export function workloadRemove(name: string): ToDataplane {
  return { msg: "WorkloadEndpointRemove", id: workload(name).id };
}

export function hostEndpoint(id: string, fields: Partial<DataplaneHostEndpoint> = {}): HostEndpointUpdate {
  return {
    msg: "HostEndpointUpdate",
    id,
    endpoint: {
      name: "",
      profile_ids: [],
      tiers: [],
      untracked_tiers: [],
      pre_dnat_tiers: [],
      forward_tiers: [],
      expected_ipv4_addrs: [],
      expected_ipv6_addrs: [],
      qos_policies: [],
      ...fields,
    },
  };
}

/** The messages by which the dataplane learns that the cluster has no policy, and that it has one. */
export const NO_POLICY: ToDataplane = { msg: "UnknownPodsUpdate", areAllowed: true };
export const FIRST_POLICY: ToDataplane = { msg: "UnknownPodsUpdate", areAllowed: false };

export const IN_SYNC: ToDataplane = { msg: "InSync" };

/** Returns the state that results from `messages`, which must list each object before those that use it. */
export function stateOf(messages: readonly ToDataplane[]): DataplaneState {
  const state = new DataplaneState();
  for (const message of messages) state.apply(message);
  return state;
}
