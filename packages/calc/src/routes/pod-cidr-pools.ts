import { addCount, setOrDelete } from "@bulrush/base";
import { containsCidr, formatAddress, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import { type IPPool, NETWORKING_ANNOTATION, type NodeResource, sameValue } from "@bulrush/model";

/** Settings shared by all pools that are derived from pod CIDRs. */
export type PodCidrPoolSettings = Pick<IPPool, "vxlan_mode" | "masquerade">;

/**
 * Merges the datastore's IP pools with one implicit pool per pod CIDR, so that users need not specify the cluster
 * CIDR. An IPPool with exactly the same CIDR replaces the implicit pool. A wider one decides its outgoing NAT,
 * unless it is disabled: such a pool only exempts destinations from NAT.
 *
 * A pod CIDR counts only once its node has joined the network by publishing the CIDR's network address as its VXLAN
 * address, or by announcing the mode BGP. Until then another CNI may own the routes to that CIDR.
 */
export class PodCidrPools {
  readonly #settings: PodCidrPoolSettings | undefined;
  readonly #onPool: (cidr: string, pool: IPPool | undefined) => void;
  readonly #explicit = new Map<string, IPPool>();
  readonly #cidrsByNode = new Map<string, readonly string[]>();
  /**
   * Number of Nodes that have each pod CIDR. It can exceed 1, because a CIDR can be reassigned before its previous Node
   * is deleted.
   */
  readonly #nodeCounts = new Map<string, number>();

  /**
   * If `settings` is undefined, no pools are derived from pod CIDRs, and `onPool` receives only the datastore's IP
   * pools.
   */
  constructor(settings: PodCidrPoolSettings | undefined, onPool: (cidr: string, pool: IPPool | undefined) => void) {
    this.#settings = settings;
    this.#onPool = onPool;
  }

  setPool(cidr: string, pool: IPPool | undefined): void {
    setOrDelete(this.#explicit, cidr, pool);
    for (const each of new Set([cidr, ...this.#nodeCounts.keys()])) if (covers(cidr, each)) this.#emit(each);
  }

  setNode(name: string, node: NodeResource | undefined): void {
    if (this.#settings === undefined) return;
    const before = this.#cidrsByNode.get(name) ?? [];
    const after = node === undefined ? [] : joinedCidrs(node);
    if (sameValue(before, after)) return;
    if (after.length === 0) this.#cidrsByNode.delete(name);
    else this.#cidrsByNode.set(name, after);
    for (const cidr of after) this.#count(cidr, 1);
    for (const cidr of before) this.#count(cidr, -1);
  }

  #count(cidr: string, change: 1 | -1): void {
    addCount(this.#nodeCounts, cidr, change);
    this.#emit(cidr);
  }

  #emit(cidr: string): void {
    const settings = this.#nodeCounts.has(cidr) ? this.#settings : undefined;
    const wider = settings && [...this.#explicit].filter(([text, { disabled }]) => !disabled && covers(text, cidr));
    const nat = wider?.length ? { masquerade: wider.some(([, pool]) => pool.masquerade) } : {};
    this.#onPool(cidr, this.#explicit.get(cidr) ?? (settings && { ...POOL_DEFAULTS, ...settings, ...nat, cidr }));
  }
}

function covers(outer: string, inner: string): boolean {
  const a = parseCidr(outer);
  const b = parseCidr(inner);
  return outer === inner || (a !== undefined && b !== undefined && containsCidr(a, b));
}

const POOL_DEFAULTS = {
  ipip: "",
  ipip_mode: "",
  ipam: false,
  disabled: false,
  disableBGPExport: false,
  assignment_mode: "Manual",
  allowed_uses: [],
} as const;

/** One pod CIDR of a node, in canonical form. */
export interface NodePodCidr {
  readonly family: 4 | 6;
  readonly cidr: string;
  /**
   * The node's tunnel address, which is the pod CIDR's network address. That address is free: the host-local IPAM
   * plugin never allocates it, and the ptp plugin uses the next address as the gateway.
   */
  readonly tunnelAddress: string;
}

/** Parses a Node's pod CIDRs, keeping their order. Malformed entries are skipped. */
export function podNetworks(podCidrs: readonly string[] = []): NodePodCidr[] {
  // Pod CIDRs come from the Node's status, which is not validated, so the value may not be an array.
  if (!Array.isArray(podCidrs)) return [];
  return podCidrs.flatMap((text) => {
    const parsed = typeof text === "string" ? parseCidr(text) : undefined;
    if (parsed === undefined) return [];
    const cidr = maskCidr(parsed);
    return [{ family: cidr.family, cidr: formatCidr(cidr), tunnelAddress: formatAddress(cidr) }];
  });
}

/** Returns whether the node's agent has joined the built-in network in the mode BGP. */
export function isBgpNode({ metadata }: NodeResource): boolean {
  return metadata.annotations?.[NETWORKING_ANNOTATION] === "BGP";
}

/** Returns the node's pod CIDRs that are part of the built-in network. */
export function joinedCidrs(node: NodeResource): string[] {
  const { spec, status } = node;
  const published = [spec?.ipv4VXLANTunnelAddr, spec?.ipv6VXLANTunnelAddr];
  return podNetworks(status?.podCIDRs)
    .filter(({ tunnelAddress }) => isBgpNode(node) || published.includes(tunnelAddress))
    .map(({ cidr }) => cidr);
}
