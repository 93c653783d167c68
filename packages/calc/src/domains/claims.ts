import { canonicalAddress } from "@bulrush/ip";
import { allNodeAddresses, type IPPool, type Key, type NodeResource, type ServiceResource } from "@bulrush/model";
import { podCidrsOf } from "../passthrough/node-metadata.ts";
import { NO_NETS } from "../sets/nets.ts";
import { selectorText } from "./service-backends.ts";

/** The canonical addresses and networks that a Service, Node or IP pool uses. */
export interface Claims {
  readonly clusterIps?: readonly string[];
  readonly loadBalancerIps?: readonly string[];
  readonly nodeAddresses?: readonly string[];
  readonly podNetworks?: readonly string[];
  readonly namespace: string;
  /** A Service's selector as text, or "" if the object selects no pod. */
  readonly selector: string;
}

/** The kinds of claim. If an address has several, the first one wins. */
export const PRECEDENCE = ["clusterIps", "loadBalancerIps", "nodeAddresses", "podNetworks"] as const;

/** Returns the claims of a Service, Node or IP pool. Other keys have none. */
export function claimsOf(key: Key, value: unknown): Claims | undefined {
  if (value === undefined) return undefined;
  if (key.type === "IPPool") return poolClaims(key.cidr, value as IPPool);
  if (key.type !== "Resource") return undefined;
  if (key.kind === "Node") return nodeClaims(value as NodeResource);
  return key.kind === "KubernetesService" ? serviceClaims(key.namespace, value as ServiceResource) : undefined;
}

/**
 * Returns the addresses that the API server or a load balancer controller assigned to a Service, if any. `externalIPs`
 * and `loadBalancerIP` do not count, because the Service's author chooses them.
 */
function serviceClaims(namespace: string, { spec, status }: ServiceResource): Claims | undefined {
  const clusterIps = canonicalAddresses(spec?.clusterIPs?.length ? spec.clusterIPs : [spec?.clusterIP]);
  // kube-proxy does not translate the address of a load balancer that acts as a proxy.
  const ingress = status?.loadBalancer?.ingress?.filter(({ ipMode }) => ipMode !== "Proxy") ?? [];
  const loadBalancerIps = canonicalAddresses(ingress.map(({ ip }) => ip));
  if (clusterIps.length + loadBalancerIps.length === 0) return undefined;
  return { clusterIps, loadBalancerIps, namespace, selector: selectorText(spec?.selector) };
}

function nodeClaims(node: NodeResource): Claims {
  return { nodeAddresses: allNodeAddresses(node), podNetworks: podCidrsOf(node), namespace: "", selector: "" };
}

/** Returns a pool's network if pods get addresses from it. A disabled pool may only exempt a network from NAT. */
function poolClaims(cidr: string, { allowed_uses: uses, disabled }: IPPool): Claims | undefined {
  const isForPods = !disabled && (!uses?.length || uses.includes("Workload"));
  return isForPods ? { podNetworks: [cidr], namespace: "", selector: "" } : undefined;
}

/** Returns the distinct valid addresses in canonical form. */
export function canonicalAddresses(texts: readonly (string | undefined)[]): readonly string[] {
  const addresses = new Set(texts.flatMap((text) => canonicalAddress(text ?? "") ?? []));
  return addresses.size === 0 ? NO_NETS : [...addresses];
}
