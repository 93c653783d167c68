import type { Exhaustive } from "@bulrush/base";
import {
  type AdminNetworkPolicySpec,
  type AdminPolicyPort,
  type ClusterPolicyProtocol,
  type Direction,
  type GlobalNetworkPolicyResource,
  type Resource,
  UNKNOWN_ORDER,
} from "@bulrush/model";
import { convertClusterNetworkPolicy } from "./cluster-network-policy.ts";

/** A BaselineAdminNetworkPolicy has no priority. It follows all ClusterNetworkPolicies, whose maximum is 1000. */
const BASELINE_PRIORITY = 1001;

type Spec = Exhaustive<
  AdminNetworkPolicySpec,
  "priority, subject.*, ingress.from.*, egress.to.*" | `${Direction}.${"name" | "action" | "ports.*"}`
>;
type Port = Exhaustive<
  AdminPolicyPort,
  "portNumber.protocol, portNumber.port, portRange.protocol, portRange.start, portRange.end, namedPort"
>;

/**
 * Converts a validated AdminNetworkPolicy or BaselineAdminNetworkPolicy, or its fail-closed fallback, to a v3
 * GlobalNetworkPolicy by way of the equivalent ClusterNetworkPolicy.
 */
export function convertAdminNetworkPolicy(policy: Resource): GlobalNetworkPolicyResource {
  const { priority, subject, ingress, egress } = policy.spec as Partial<Spec>;
  const position = policy.kind.endsWith("BaselineAdminNetworkPolicy")
    ? { tier: "Baseline", priority: BASELINE_PRIORITY }
    : { tier: "Admin", priority: priority ?? UNKNOWN_ORDER };
  const spec = { ...position, subject, ingress: ingress?.map(clusterRule), egress: egress?.map(clusterRule) };
  return convertClusterNetworkPolicy({ ...policy, spec });
}

function clusterRule({ action, ports, ...rule }: { action: string; ports?: readonly AdminPolicyPort[] }): object {
  return { ...rule, action: action === "Allow" ? "Accept" : action, protocols: ports?.map(clusterProtocol) };
}

function clusterProtocol({ portNumber, portRange, namedPort }: Port): ClusterPolicyProtocol {
  if (namedPort) return { destinationNamedPort: namedPort };
  const protocol = (portNumber ?? portRange)?.protocol ?? "TCP";
  const destinationPort = portNumber ? { number: portNumber.port } : { range: portRange };
  return { [protocol.toLowerCase()]: { destinationPort } };
}
