/**
 * A pod that other nodes do not know yet must not reach them, but may reach everything else. A node does not receive
 * every pod of the cluster, so it tells the two apart by address ranges.
 */
import { areWithin, type Family, formatCidr, NOT_PUBLIC } from "@bulrush/ip";
import type { HostMetadataUpdate } from "@bulrush/proto";
import { withoutOverlaps } from "../policy/render/without-overlaps.ts";

const EVERY_ADDRESS = { 4: "0.0.0.0/0", 6: "::/0" } as const;
/** Metadata servers and node-local resolvers have these addresses, and no pod of another node does. */
const LINK_LOCAL = ["169.254.0.0/16", "fe80::/10"];
const PRIVATE = NOT_PUBLIC.map(formatCidr).filter((cidr) => !LINK_LOCAL.includes(cidr));

export interface ClusterAddresses {
  /** The name of this node. */
  readonly hostname: string;
  readonly nodes: readonly HostMetadataUpdate[];
  /** The CIDRs of the IP pools. */
  readonly pools: readonly string[];
  /** Addresses of local pods, which show whether the CNI plugin uses the pod CIDRs and pools. */
  readonly podAddresses: readonly string[];
}

/**
 * Returns disjoint CIDRs that cover the nodes and their pods. If pods have addresses that nothing allocates, as on EKS,
 * that includes all private networks, or a whole IP family in which a node or one of the pods has a public address.
 */
export function clusterRanges({ hostname, nodes, pools, podAddresses }: ClusterAddresses): string[] {
  const nodeAddresses = nodes
    .flatMap((node) => [node.ipv4_addr, node.ipv6_addr])
    .flatMap((cidr) => (cidr === "" ? [] : cidr.split("/", 1)));
  const podCidrs = nodes.flatMap(({ pod_cidrs = [] }) => pod_cidrs);
  const known = [...pools, ...nodeAddresses, ...podCidrs];
  const ownCidrs = nodes.find((node) => node.hostname === hostname)?.pod_cidrs ?? [];
  const hasRanges = pools.length > 0 || nodes.every(({ pod_cidrs = [] }) => pod_cidrs.length > 0);
  const podsUseRanges = hasRanges && areWithin(podAddresses, [...ownCidrs, ...pools]);
  if (podsUseRanges) return withoutOverlaps(known);

  const hasPublicAddress = (family: Family): boolean => {
    const inUse = [...podAddresses, ...nodeAddresses].filter((address) => address.includes(":") === (family === 6));
    return !areWithin(inUse, PRIVATE);
  };
  const wholeFamilies = ([4, 6] as const).filter(hasPublicAddress).map((family) => EVERY_ADDRESS[family]);
  return withoutOverlaps([...known, ...PRIVATE, ...wholeFamilies]);
}
