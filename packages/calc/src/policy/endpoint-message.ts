import type { HostEndpoint, LabelMap, QoSControls, WorkloadEndpoint, WorkloadEndpointKey } from "@bulrush/model";
import type { DataplaneHostEndpoint, DataplaneWorkloadEndpoint, TierInfo, WorkloadEndpointID } from "@bulrush/proto";
import type { HostTiers } from "./tier-lists.ts";

const EMPTY_MAP: LabelMap = new Map();
/** A shared empty array, because most lists in endpoint messages are empty. */
const EMPTY_LIST: readonly never[] = [];

/** Returns a workload endpoint's dataplane ID. Set `withHost` to include the hostname if the graph covers all hosts. */
export function workloadId(key: WorkloadEndpointKey, withHost: boolean): WorkloadEndpointID {
  const { hostname, orchestrator, workload, endpoint } = key;
  return withHost ? { hostname, orchestrator, workload, endpoint } : { orchestrator, workload, endpoint };
}

export function workloadMessage(value: WorkloadEndpoint, tiers: readonly TierInfo[]): DataplaneWorkloadEndpoint {
  const qos = value.qosControls;
  const limits = qosControls(qos);
  return {
    state: value.state,
    name: value.name,
    mac: value.mac ?? "",
    profile_ids: value.profile_ids ?? EMPTY_LIST,
    ipv4_nets: value.ipv4_nets ?? EMPTY_LIST,
    ipv6_nets: value.ipv6_nets ?? EMPTY_LIST,
    tiers,
    allow_spoofed_source_prefixes: value.allow_spoofed_source_ips ?? EMPTY_LIST,
    annotations: value.annotations ?? EMPTY_MAP,
    qos_policies: qosPolicies(qos),
    ...(limits !== undefined && { qos_controls: limits }),
  };
}

export function hostMessage(value: HostEndpoint, tiers: HostTiers): DataplaneHostEndpoint {
  return {
    name: value.name,
    profile_ids: value.profile_ids ?? [],
    ...tiers,
    expected_ipv4_addrs: value.expected_ipv4_addrs ?? [],
    expected_ipv6_addrs: value.expected_ipv6_addrs ?? [],
    qos_policies: qosPolicies(value.qosControls),
  };
}

/** Returns the QoS limits, excluding DSCP, which is sent in `qos_policies`. */
function qosControls(qos: QoSControls | undefined): DataplaneWorkloadEndpoint["qos_controls"] {
  if (qos === undefined) return undefined;
  const { dscp: _, ...limits } = qos;
  return Object.keys(limits).length === 0 ? undefined : limits;
}

/** Returns the QoS policy that sets the DSCP of all egress packets, or an empty list if no DSCP is configured. */
function qosPolicies(qos: QoSControls | undefined): readonly { readonly destination: string; readonly dscp: number }[] {
  const dscp = qos?.["dscp"];
  return dscp === undefined || dscp === null ? EMPTY_LIST : [{ destination: "", dscp }];
}
