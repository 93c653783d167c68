import { compareStrings } from "@bulrush/base";
import type { Cidr } from "@bulrush/ip";
import { type IPPool, TUNNEL_KINDS, type TunnelKind } from "@bulrush/model";
import type { RouteUpdate } from "@bulrush/proto";

/** The kind of object that uses an address: a workload or a tunnel endpoint. */
export type RefKind = "workload" | TunnelKind;

const REF_KINDS: readonly RefKind[] = ["workload", ...TUNNEL_KINDS];

const NONE: readonly never[] = [];

interface Ref {
  readonly node: string;
  readonly kind: RefKind;
}

/** The IP pool properties that routes inside the pool inherit. */
export interface PoolInfo {
  readonly type: RouteUpdate["ip_pool_type"];
  readonly natOutgoing: boolean;
  readonly crossSubnet: boolean;
}

export function poolInfo(pool: IPPool): PoolInfo {
  const uses = pool.allowed_uses ?? [];
  // A pool used only for load balancers has no workloads to route to.
  const isRoutable = uses.length === 0 || uses.some((use) => use !== "LoadBalancer");
  let type: PoolInfo["type"] = "NO_ENCAP";
  if (!isRoutable) type = "NONE";
  else if (pool.vxlan_mode) type = "VXLAN";
  else if (pool.ipip_mode) type = "IPIP";
  return {
    type,
    natOutgoing: pool.masquerade ?? false,
    crossSubnet: pool.vxlan_mode === "cross-subnet" || pool.ipip_mode === "cross-subnet",
  };
}

/**
 * The pool, blocks, hosts, workloads and tunnels associated with one CIDR.
 *
 * Invariant: `refs` is sorted by node, then by {@link REF_KINDS}. `hosts` and `blocks` are sorted node names.
 * Each list has one entry per reference. They are arrays because most have at most one entry, and an agent holds
 * several of these objects for every node in the cluster.
 */
export class RouteInfo {
  readonly cidr: Cidr;
  pool: PoolInfo | undefined;
  /** The nodes to which IPAM assigns this CIDR. In a conflict, the first node by name wins. */
  blocks: readonly string[] = NONE;
  /** The nodes that have this address. */
  hosts: readonly string[] = NONE;
  refs: readonly Ref[] = NONE;

  constructor(cidr: Cidr) {
    this.cidr = cidr;
  }

  /** Whether no resource references this CIDR. */
  get isEmpty(): boolean {
    return this.pool === undefined && this.blocks.length === 0 && this.hosts.length === 0 && this.refs.length === 0;
  }

  /**
   * Returns the kinds of tunnel or workload that use this address. If several nodes use the address, only the node
   * whose name sorts first counts.
   */
  tunnels(): ReadonlySet<RefKind> {
    const node = this.refs[0]?.node;
    return new Set(this.refs.filter((ref) => ref.node === node).map((ref) => ref.kind));
  }

  count(node: string, kind: "block" | "host" | RefKind, change: 1 | -1): void {
    if (kind === "block") this.blocks = withChange(this.blocks, node, change, compareStrings);
    else if (kind === "host") this.hosts = withChange(this.hosts, node, change, compareStrings);
    else this.refs = withChange(this.refs, { node, kind }, change, compareRefs);
  }
}

function compareRefs(a: Ref, b: Ref): number {
  return compareStrings(a.node, b.node) || REF_KINDS.indexOf(a.kind) - REF_KINDS.indexOf(b.kind);
}

/** Returns a copy of a sorted list with one more or one fewer occurrence of `item`. An item to remove must be present. */
export function withChange<T>(
  list: readonly T[],
  item: T,
  change: 1 | -1,
  compare: (a: T, b: T) => number,
): readonly T[] {
  const index = list.findLastIndex((other) => compare(other, item) <= 0);
  return change === 1 ? list.toSpliced(index + 1, 0, item) : list.toSpliced(index, 1);
}
