import type { BGPConfigurationResource } from "@bulrush/model";
import type { GlobalBGPConfigUpdate } from "@bulrush/proto";

/**
 * Converts the default BGPConfiguration to a message, skipping empty CIDRs. Returns an empty message for `undefined`.
 */
export function globalBgpMessage(config: BGPConfigurationResource | undefined): GlobalBGPConfigUpdate {
  const spec = config?.spec;
  const cidrs = (list: readonly { readonly cidr: string }[] | undefined): readonly string[] =>
    (list ?? []).flatMap(({ cidr }) => cidr || []);
  return {
    msg: "GlobalBGPConfigUpdate",
    service_cluster_cidrs: cidrs(spec?.serviceClusterIPs),
    service_external_cidrs: cidrs(spec?.serviceExternalIPs),
    service_loadbalancer_cidrs: cidrs(spec?.serviceLoadBalancerIPs),
    ...(typeof spec?.listenPort === "number" && spec.listenPort > 0 && { listen_port: spec.listenPort }),
  };
}
