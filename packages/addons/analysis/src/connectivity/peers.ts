import { must } from "@bulrush/base";
import { type Cidr, containsAddress, containsCidr, formatCidr, parseCidr } from "@bulrush/ip";
import type { AddressBlock } from "../classes/external-addresses.ts";
import type { Explainer } from "@bulrush/verdict";
import type { ConnectivityOptions, Peer } from "./connectivity.ts";
import type { ConnectivityMember } from "./members.ts";

/** The endpoints of one class that belong to one peer. */
export interface Share {
  readonly peer: Peer;
  readonly endpoints: readonly ConnectivityMember[];
}

/** Assigns the endpoints of each class to peers. The result has one entry for each class. */
export function sharesOf(
  explainer: Explainer,
  classes: readonly (readonly ConnectivityMember[])[],
  { groupBy = "workload", namespaces }: ConnectivityOptions,
): readonly (readonly Share[])[] {
  const isCollapsed = (namespace: string): boolean =>
    namespace !== "" &&
    (groupBy === "namespace" || (groupBy === "other-namespaces" && namespaces?.includes(namespace) === false));
  const groupOf = ({ id, pod, resolved }: ConnectivityMember): Peer => {
    if (pod === undefined) return { id, kind: "host" };
    const namespace = pod.owner.slice(0, Math.max(0, pod.owner.indexOf("/")));
    if (isCollapsed(namespace)) return { id: namespace, kind: "namespace", namespace };
    const workload = pod.owner.slice(pod.owner.indexOf("/") + 1);
    const peer = { id: `${namespace}/${workload}`, kind: "workload", namespace, workload } as const;
    return resolved.workload === undefined ? { ...peer, id: `${peer.id} (host network)`, isHostNetwork: true } : peer;
  };
  const parts = classes.map((members) =>
    [...Map.groupBy(members, (endpoint) => groupOf(endpoint).id).values()].map((endpoints) => ({
      peer: groupOf(must(endpoints[0], "endpoint")),
      endpoints,
    })),
  );
  for (const siblings of Map.groupBy(parts.flat(), ({ peer }) => peer.id).values()) {
    const { peer } = must(siblings[0], "share");
    if (peer.kind === "namespace") {
      const whole = { ...peer, pods: siblings.reduce((sum, { endpoints }) => sum + endpoints.length, 0) };
      for (const share of siblings) share.peer = whole;
    } else if (peer.kind === "workload")
      for (const share of siblings) {
        const suffix = siblings.length === 1 ? "" : `[${podName(explainer, must(share.endpoints[0], "endpoint"))}]`;
        share.peer = { ...peer, id: peer.id + suffix, pods: share.endpoints.length };
      }
  }
  return parts;
}

/** Returns the pod's name without its namespace, or the endpoint's ID if the pod has several endpoints. */
function podName({ state }: Explainer, { id, pod }: ConnectivityMember): string {
  const name = pod?.name ?? "";
  return state.endpointsOfWorkload(name).length > 1 ? id : name.slice(name.indexOf("/") + 1);
}

/** Returns whether a `from` or `to` filter names a share's peer or one of its endpoints. */
export function isShareNamed({ peer, endpoints }: Share, filter: string): boolean {
  if (peer.id === filter || peer.namespace === filter) return true;
  const cidr = parseCidr(filter);
  return endpoints.some(({ addresses, pod }) => {
    if (cidr !== undefined) return addresses.some((address) => containsAddress(cidr, address));
    return pod?.name === filter || pod?.owner === filter;
  });
}

/** Returns whether some of a block's own addresses may be in `cidr`. */
export function overlaps(block: AddressBlock, cidr: Cidr): boolean {
  if (containsCidr(cidr, block.cidr)) return true;
  return containsCidr(block.cidr, cidr) && !block.children.some((child) => containsCidr(child.cidr, cidr));
}

/** Describes the own addresses of blocks as CIDRs with exceptions. Returns each peer with its outermost block. */
export function networkPeers(included: ReadonlySet<AddressBlock>): readonly (readonly [Peer, AddressBlock])[] {
  // A block without addresses of its own is neither included nor an exception.
  const isCovered = (block: AddressBlock | undefined): boolean =>
    block !== undefined && (block.sample === undefined ? isCovered(block.parent) : included.has(block));
  const exceptions = ({ children }: AddressBlock): readonly string[] =>
    children.flatMap((child) =>
      child.sample === undefined || included.has(child) ? exceptions(child) : formatCidr(child.cidr),
    );
  return [...included]
    .filter(({ parent }) => !isCovered(parent))
    .map((block) => [networkPeer(formatCidr(block.cidr), exceptions(block)), block]);
}

/** Returns the peer for the addresses in `cidr` that are not in `except`. */
export function networkPeer(cidr: string, except: readonly string[]): Peer {
  if (except.length === 0) return { id: cidr, kind: "network", cidr };
  return { id: `${cidr} except ${except.join(", ")}`, kind: "network", cidr, except };
}
