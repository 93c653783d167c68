import { canonicalAddresses } from "@bulrush/ip";
import type { ServiceResource } from "./kubernetes-core.ts";

/**
 * The ways in which a Service has an address, from the strongest claim to the weakest. An address and port belong to
 * the Services that have them in the first of these ways; see docs/reference/address-ownership.md.
 */
export const SERVICE_USES = ["clusterIps", "loadBalancerIps", "nodePorts", "externalIps", "requestedIps"] as const;
export type ServiceUse = (typeof SERVICE_USES)[number];

/** The uses whose addresses the API server or a controller assigns. The Service's author chooses the others. */
export const ASSIGNED_USES = ["clusterIps", "loadBalancerIps"] as const;

/**
 * Returns a Service's distinct valid addresses of one use, in canonical form. A node port is `:PORT`, because every node
 * has it. A headless Service has no cluster IP, and neither has a manifest that leaves it to the API server.
 */
export function serviceAddresses({ spec, status }: ServiceResource, use: ServiceUse): string[] {
  if (use === "nodePorts") return (spec?.ports ?? []).flatMap(({ nodePort }) => (nodePort ? `:${nodePort}` : []));
  const ingress = (isProxy: boolean) =>
    (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ipMode }) => ((ipMode === "Proxy") === isProxy ? ip : []));
  const texts = {
    clusterIps: spec?.clusterIPs?.length ? spec.clusterIPs : [spec?.clusterIP],
    loadBalancerIps: ingress(false),
    externalIps: spec?.externalIPs ?? [],
    // These lead to the Service, but kube-proxy does not translate them.
    requestedIps: [...ingress(true), spec?.loadBalancerIP],
  }[use];
  return canonicalAddresses(texts);
}
