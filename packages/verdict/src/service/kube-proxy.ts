/** Where kube-proxy translates and masquerades (https://kubernetes.io/docs/reference/networking/virtual-ips/). */
import type { ServiceResource, ServiceUse } from "@bulrush/model";
import type { OriginalDestination } from "../flow/flow.ts";
import type { ResolvedEnd } from "../flow/host-endpoints.ts";

type Translation = Pick<OriginalDestination, "node" | "masquerade" | "untracked">;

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
): Translation[] {
  const clientNode = nodeOf(client);
  const backendNode = nodeOf(backend);
  const isPod = client?.workload !== undefined;
  // The client's own node translates every Service address except the node port of another node.
  const knownNode = addressed.use === "nodePorts" ? addressed.node : (clientNode ?? addressed.node);
  const node = knownNode ?? backendNode;
  if (addressed.use === "clusterIps") {
    if (spec?.internalTrafficPolicy === "Local" && node !== backendNode) return [];
    return [{ node, masquerade: !isPod }];
  }

  const isLocalOnly = spec?.externalTrafficPolicy === "Local";
  const clientNodeTranslates = clientNode !== undefined && clientNode === node;
  if (clientNodeTranslates && !isPod && addressed.use !== "nodePorts") {
    // If doNotTrack policy keeps the client's node from translating, the network delivers the packet to another node.
    const receiver = isLocalOnly ? backendNode : (addressed.node ?? nodes.find((name) => name !== clientNode));
    if (receiver === undefined || receiver === clientNode) return [{ node, masquerade: true }];
    return [{ node, masquerade: true, untracked: { node: receiver, masquerade: !isLocalOnly } }];
  }
  if (isLocalOnly) {
    // externalTrafficPolicy does not restrict pods or the translating node itself.
    if (isPod || clientNodeTranslates) return [{ node, masquerade: !isPod }];
    return node === backendNode ? [{ node, masquerade: false }] : [];
  }

  const otherNode = knownNode === undefined ? nodes.find((name) => name !== backendNode) : undefined;
  const entryNodes = otherNode === undefined ? [node] : [node, otherNode];
  return entryNodes.map((name) => ({ node: name, masquerade: true }));
}

function nodeOf(end: ResolvedEnd | undefined): string | undefined {
  return end?.workload?.id.hostname ?? end?.host?.name;
}
