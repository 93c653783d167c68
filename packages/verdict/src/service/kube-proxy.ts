/** Where kube-proxy translates and masquerades (https://kubernetes.io/docs/reference/networking/virtual-ips/). */
import type { ServiceResource, ServiceUse } from "@bulrush/model";
import type { OriginalDestination } from "../flow/flow.ts";
import type { ResolvedEnd } from "../flow/host-endpoints.ts";

/**
 * Returns the ways in which a client's connection can reach a backend; none if a traffic policy rules the backend out.
 * A load balancer can choose any node, so the result then has the backend's node and one of the other `nodes`.
 *
 * @param addressed `node` is the node that has the destination address, if one does.
 */
export function translations(
  { spec }: ServiceResource,
  addressed: { readonly use: ServiceUse; readonly node?: string | undefined },
  client: ResolvedEnd | undefined,
  backend: ResolvedEnd,
  nodes: readonly string[],
): Pick<OriginalDestination, "node" | "masquerade" | "untracked">[] {
  const own = nodeOf(client);
  const backendNode = nodeOf(backend);
  const isPod = client?.workload !== undefined;
  const known = addressed.use === "nodePorts" ? addressed.node : (own ?? addressed.node);
  const node = known ?? backendNode;
  if (addressed.use === "clusterIps")
    return spec?.internalTrafficPolicy === "Local" && node !== backendNode ? [] : [{ node, masquerade: !isPod }];
  const isLocal = spec?.externalTrafficPolicy === "Local";
  if (own !== undefined && own === node && !isPod && addressed.use !== "nodePorts") {
    const other = isLocal ? backendNode : (addressed.node ?? nodes.find((name) => name !== own));
    const hasOther = other !== undefined && other !== own;
    return [{ node, masquerade: true, ...(hasOther && { untracked: { node: other, masquerade: !isLocal } }) }];
  }
  if (isLocal) {
    // The policy does not restrict pods or the translating node itself.
    if (isPod || (own !== undefined && own === node)) return [{ node, masquerade: !isPod }];
    return node === backendNode ? [{ node, masquerade: false }] : [];
  }
  const other = known === undefined ? nodes.find((name) => name !== backendNode) : undefined;
  return [node, ...(other === undefined ? [] : [other])].map((name) => ({ node: name, masquerade: true }));
}

function nodeOf(end: ResolvedEnd | undefined): string | undefined {
  return end?.workload?.id.hostname ?? end?.host?.name;
}
