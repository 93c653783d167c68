import type { Cidr } from "@bulrush/ip";
import { type IPPool, TUNNEL_KINDS, type TunnelKind } from "@bulrush/model";
import type { RouteUpdate } from "@bulrush/proto";

/** The kind of object that uses an address: a workload or a tunnel endpoint. */
export type RefKind = "workload" | TunnelKind;

const REF_KINDS: readonly RefKind[] = ["workload", ...TUNNEL_KINDS];

interface Ref {
  readonly node: string;
  readonly kind: RefKind;
  count: number;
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
 * Invariant: `#refs` is sorted by node, then by {@link REF_KINDS}. `#hosts` and `#blocks` map node names to reference
 * counts. All counts are positive.
 */
export class RouteInfo {
  readonly cidr: Cidr;
  pool: PoolInfo | undefined;
  readonly #blocks = new Map<string, number>();
  readonly #hosts = new Map<string, number>();
  readonly #refs: Ref[] = [];

  constructor(cidr: Cidr) {
    this.cidr = cidr;
  }

  /** Whether no resource references this CIDR. */
  get isEmpty(): boolean {
    return this.pool === undefined && this.#blocks.size === 0 && this.#hosts.size === 0 && this.#refs.length === 0;
  }

  /** The node to which IPAM assigns this CIDR. In a conflict, the first node by name wins. */
  get block(): string | undefined {
    return lowestKey(this.#blocks);
  }

  /** The node that has this address. */
  get host(): string | undefined {
    return lowestKey(this.#hosts);
  }

  get ref(): { readonly node: string; readonly kind: RefKind } | undefined {
    return this.#refs[0];
  }

  /**
   * Returns the kinds of tunnel or workload that use this address. If several nodes use the address, only the node
   * whose name sorts first counts.
   */
  tunnels(): ReadonlySet<RefKind> {
    const node = this.#refs[0]?.node;
    return new Set(this.#refs.filter((ref) => ref.node === node).map((ref) => ref.kind));
  }

  changeBlock(node: string, change: 1 | -1): void {
    count(this.#blocks, node, change);
  }

  changeHost(node: string, change: 1 | -1): void {
    count(this.#hosts, node, change);
  }

  changeRef(node: string, kind: RefKind, change: 1 | -1): void {
    const index = this.#refs.findIndex((ref) => ref.node === node && ref.kind === kind);
    const ref = this.#refs[index];
    if (ref !== undefined) {
      ref.count += change;
      if (ref.count === 0) this.#refs.splice(index, 1);
    } else if (change === 1) {
      this.#refs.push({ node, kind, count: 1 });
      this.#refs.sort(compareRefs);
    }
  }
}

function compareRefs(a: Ref, b: Ref): number {
  if (a.node !== b.node) return a.node < b.node ? -1 : 1;
  return REF_KINDS.indexOf(a.kind) - REF_KINDS.indexOf(b.kind);
}

function lowestKey(counts: ReadonlyMap<string, number>): string | undefined {
  let lowest: string | undefined;
  for (const name of counts.keys()) if (lowest === undefined || name < lowest) lowest = name;
  return lowest;
}

function count(counts: Map<string, number>, name: string, change: 1 | -1): void {
  const next = (counts.get(name) ?? 0) + change;
  if (next <= 0) counts.delete(name);
  else counts.set(name, next);
}
