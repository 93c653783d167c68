import type { HostEndpoint, QoSControls, WorkloadEndpoint } from "@bulrush/model";
import type { DataplaneHostEndpoint, DataplaneWorkloadEndpoint } from "@bulrush/proto";
import type { View } from "./contents.ts";
import { policiesFor, tierInfos } from "./policies.ts";

export function expectedWorkload(view: View, value: WorkloadEndpoint): DataplaneWorkloadEndpoint {
  const normal = policiesFor(view, value).filter(({ policy }) => !policy.untracked && !policy.pre_dnat);
  const qos = value.qosControls;
  return {
    state: value.state,
    name: value.name,
    mac: value.mac ?? "",
    profile_ids: value.profile_ids,
    ipv4_nets: value.ipv4_nets,
    ipv6_nets: value.ipv6_nets,
    tiers: tierInfos(view, normal),
    allow_spoofed_source_prefixes: value.allow_spoofed_source_ips ?? [],
    annotations: value.annotations ?? new Map(),
    ...controlsOf(qos),
    qos_policies: qosPolicies(qos),
  };
}

export function expectedHost(view: View, value: HostEndpoint): DataplaneHostEndpoint {
  const policies = policiesFor(view, value);
  const untracked = policies.filter(({ policy }) => policy.untracked);
  const preDnat = policies.filter(({ policy }) => policy.pre_dnat);
  const normal = policies.filter(({ policy }) => !policy.untracked && !policy.pre_dnat);
  return {
    name: value.name,
    profile_ids: value.profile_ids,
    tiers: tierInfos(view, normal),
    untracked_tiers: tierInfos(view, untracked, "Pass"),
    pre_dnat_tiers: tierInfos(view, preDnat, "Pass", ["ingress"]),
    forward_tiers: tierInfos(
      view,
      normal.filter(({ policy }) => policy.apply_on_forward),
    ),
    expected_ipv4_addrs: value.expected_ipv4_addrs,
    expected_ipv6_addrs: value.expected_ipv6_addrs,
    qos_policies: qosPolicies(value.qosControls),
  };
}

/** Returns the QoS controls without DSCP, which is sent in `qos_policies`. */
function controlsOf(qos: QoSControls | undefined): { qos_controls?: Record<string, number | undefined> } {
  const { dscp: _, ...controls } = qos ?? {};
  return Object.values(controls).some((value) => value !== undefined) ? { qos_controls: controls } : {};
}

/** Returns a QoS policy that applies the configured DSCP, if any, to all destinations. */
function qosPolicies(qos: QoSControls | undefined): { destination: string; dscp: number }[] {
  const dscp = qos?.["dscp"];
  return dscp === undefined ? [] : [{ destination: "", dscp }];
}
