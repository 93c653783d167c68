import {
  allNodeAddresses,
  ASSIGNED_USES,
  type IPPool,
  type Key,
  type NodeResource,
  serviceAddresses,
  type ServiceResource,
} from "@bulrush/model";
import { podCidrsOf } from "../passthrough/node-metadata.ts";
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

type Kind = Exclude<keyof Claims, "namespace" | "selector">;

/** The kinds of claim. If an address has several, the first one wins. */
export const DOMAIN_PRECEDENCE: readonly Kind[] = [...ASSIGNED_USES, "nodeAddresses", "podNetworks"];

/** Returns the claims of a Service, Node or IP pool. Other keys have none. */
export function claimsOf(key: Key, value: unknown): Claims | undefined {
  if (value === undefined) return undefined;
  if (key.type === "IPPool") return poolClaims(key.cidr, value as IPPool);
  if (key.type !== "Resource") return undefined;
  if (key.kind === "Node") return nodeClaims(value as NodeResource);
  return key.kind === "KubernetesService" ? serviceClaims(key.namespace, value as ServiceResource) : undefined;
}

/** Returns the addresses that were assigned to a Service, if any. Those that its author chooses do not count. */
function serviceClaims(namespace: string, service: ServiceResource): Claims | undefined {
  const [clusterIps = [], loadBalancerIps = []] = ASSIGNED_USES.map((use) => serviceAddresses(service, use));
  if (clusterIps.length + loadBalancerIps.length === 0) return undefined;
  return { clusterIps, loadBalancerIps, namespace, selector: selectorText(service.spec?.selector) };
}

function nodeClaims(node: NodeResource): Claims {
  return { nodeAddresses: allNodeAddresses(node), podNetworks: podCidrsOf(node), namespace: "", selector: "" };
}

/** Returns a pool's network if pods get addresses from it. A disabled pool may only exempt a network from NAT. */
function poolClaims(cidr: string, { allowed_uses: uses, disabled }: IPPool): Claims | undefined {
  const isForPods = !disabled && (!uses?.length || uses.includes("Workload"));
  return isForPods ? { podNetworks: [cidr], namespace: "", selector: "" } : undefined;
}
