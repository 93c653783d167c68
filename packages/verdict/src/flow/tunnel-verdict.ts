import type { DataplaneState } from "@bulrush/calc";
import { containsAddress, parseCidr } from "@bulrush/ip";
import { isOpenToWorkloads, standardTunnels, type TunnelSettings } from "@bulrush/model";
import type { SideVerdict } from "./flow.ts";
import type { ResolvedFlow } from "./packet.ts";

/** The agent settings that the built-in rules for tunnel endpoints depend on. */
export interface TunnelConfig extends TunnelSettings {
  readonly ExternalNodesCIDRList: readonly string[];
}

const DEFAULTS: TunnelConfig = {
  VXLANPort: 4789,
  AllowVXLANPacketsFromWorkloads: false,
  AllowIPIPPacketsFromWorkloads: false,
  ExternalNodesCIDRList: [],
};

/**
 * Returns the side on which a built-in rule drops a tunnel packet to a node, if one does. The datastore does not show the
 * tunnel devices of other programs, so the result covers only the standard tunnels and the agent's own devices.
 */
export function tunnelDrop(
  { encapsulation, hostMetadata }: DataplaneState,
  { packet, source, destination }: ResolvedFlow,
  config: TunnelConfig = DEFAULTS,
): { readonly egress?: SideVerdict; readonly ingress?: SideVerdict } {
  const isNode = (name = ""): boolean => hostMetadata.has(name);
  if (!isNode(destination.host?.name) || isNode(source.host?.name)) return {};
  const traffic = standardTunnels(config).find(
    ({ port, protocol }) => protocol === packet.protocol && (port === undefined || port === packet.port),
  );
  if (traffic === undefined) return {};
  if (source.workload !== undefined)
    return isOpenToWorkloads(traffic, config)
      ? {}
      : { egress: builtInDeny(`${traffic.type} packets from workloads to nodes`) };
  const hasVxlan = packet.ipVersion === 4 ? encapsulation?.vxlan_enabled : encapsulation?.vxlan_enabled_v6;
  const hasIpip = packet.ipVersion === 4 && encapsulation?.ipip_enabled;
  const hasDevice = traffic.port === config.VXLANPort ? hasVxlan : traffic.type === "IPIP" && hasIpip;
  const isPeer = config.ExternalNodesCIDRList.flatMap((text) => parseCidr(text) ?? []).some(
    (cidr) => packet.source !== undefined && containsAddress(cidr, packet.source),
  );
  return hasDevice && !isPeer ? { ingress: builtInDeny(`${traffic.type} packets that are not from a peer`) } : {};
}

function builtInDeny(packets: string): SideVerdict {
  const rule = { tier: "", policy: "", rule: null, why: `a built-in rule drops ${packets}` };
  return { ...rule, verdict: "deny", steps: [{ ...rule, outcome: "ended", action: "deny" }] };
}
