import { isObject, type NodeResource, type NodeSpec } from "@bulrush/model";
import { PREFIX } from "./node.ts";

/** A merge patch for annotations. A null value removes the annotation. */
export type AnnotationPatch = Readonly<Record<string, string | null>>;

/**
 * Returns the annotation patch that stores a v3 Node on a Kubernetes Node, the inverse of `convertKubernetesNode`.
 * Fields that Kubernetes owns (addresses, pod CIDRs and Kubernetes labels) are not written.
 * @param kubernetesLabels The labels of the Kubernetes Node. They are not duplicated in the labels annotation.
 */
export function nodeAnnotations(
  node: NodeResource,
  kubernetesLabels: Readonly<Record<string, string>>,
): AnnotationPatch {
  const spec: NodeSpec = isObject(node.spec) ? node.spec : {};
  const { bgp, wireguard } = spec;
  const calicoLabels = Object.entries(node.metadata.labels ?? {}).filter(
    ([name, value]) => kubernetesLabels[name] !== value,
  );
  const fields: Readonly<Record<string, string | number | undefined>> = {
    IPv4Address: bgp?.ipv4Address,
    IPv6Address: bgp?.ipv6Address,
    ASNumber: bgp?.asNumber,
    RouteReflectorClusterID: bgp?.routeReflectorClusterID,
    IPv4IPIPTunnelAddr: bgp?.ipv4IPIPTunnelAddr,
    IPv4VXLANTunnelAddr: spec.ipv4VXLANTunnelAddr,
    VXLANTunnelMACAddr: spec.vxlanTunnelMACAddr,
    IPv6VXLANTunnelAddr: spec.ipv6VXLANTunnelAddr,
    VXLANTunnelMACAddrV6: spec.vxlanTunnelMACAddrV6,
    IPv4WireguardInterfaceAddr: wireguard?.interfaceIPv4Address,
    IPv6WireguardInterfaceAddr: wireguard?.interfaceIPv6Address,
    WireguardPublicKey: node.status?.wireguardPublicKey,
    WireguardPublicKeyV6: node.status?.wireguardPublicKeyV6,
    Interfaces: spec.interfaces && spec.interfaces.length > 0 ? JSON.stringify(spec.interfaces) : undefined,
    labels: calicoLabels.length > 0 ? JSON.stringify(Object.fromEntries(calicoLabels)) : undefined,
  };
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      PREFIX + name,
      value === undefined || value === "" ? null : String(value),
    ]),
  );
}
