/** The rules for Services of docs/reference/address-ownership.md. */
import { SERVICE_USES, type ServiceResource, type ServiceUse } from "@bulrush/model";

/** One way in which a Service has an address. */
export interface ServiceClaim {
  readonly service: ServiceResource;
  readonly use: ServiceUse;
}

/** Returns the reason why a claim does not own its address, or undefined if it does. */
type Objection = (claim: ServiceClaim) => string | undefined;

/**
 * Decides which Services own an address as a whole, as a route requires. The others get at most their own ports, which
 * kube-proxy translates. A Service's claim never removes that of a node or a pod.
 *
 * @param claims All claims to the address. Their order decides only which owner an objection names.
 * @param node A node that has the address, as its own or in a pod CIDR.
 */
export function contestServices(claims: readonly ServiceClaim[], node: string | undefined): Objection {
  const top = SERVICE_USES.find((use) => claims.some((claim) => claim.use === use));
  // Equal claims share the address. Age would be no evidence: an address can be added to a Service at any time.
  const owners = claims.flatMap(({ service, use }) => (use === top ? service.metadata : []));
  const namespaces = new Set(owners.map(({ namespace }) => namespace));
  return ({ service, use }) => {
    // Only the API server's allocation shows that a node is wrong. Some load balancers publish the nodes' addresses.
    if (node !== undefined && use !== "clusterIps") return `belongs to node ${node}`;
    if (namespaces.has(service.metadata.namespace)) return undefined;
    return `belongs to Service ${owners[0]?.namespace}/${owners[0]?.name}`;
  };
}
