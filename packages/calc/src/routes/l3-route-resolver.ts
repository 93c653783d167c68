import { compareStrings, getOrInsert, setOrDelete } from "@bulrush/base";
import { type Cidr, CidrTrie, containsAddress, formatCidr, maskCidr, parseAddress, parseCidr } from "@bulrush/ip";
import {
  type Block,
  type IPPool,
  type NodeAddresses,
  nodeAddresses,
  type NodeResource,
  type PeerGroup,
  sameValue,
} from "@bulrush/model";
import type { RouteType, RouteUpdate } from "@bulrush/proto";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import type { Forwarder } from "../sequencer/forwarder.ts";
import { blockRoutes } from "./block-routes.ts";
import { withChange, poolInfo, RouteInfo, type RefKind } from "./route-info.ts";

/** An association of a CIDR with a node, contributed by an IPAM block, Node or workload. */
interface Claim {
  readonly cidr: Cidr;
  readonly node: string;
  readonly kind: "block" | "host" | RefKind;
}

type MainAddresses = Pick<NodeAddresses, "ipv4" | "ipv6">;

/** The order of route types in a RouteUpdate. */
const TYPES: readonly RouteType[] = [
  "REMOTE_WORKLOAD",
  "REMOTE_HOST",
  "LOCAL_WORKLOAD",
  "LOCAL_HOST",
  "REMOTE_TUNNEL",
  "LOCAL_TUNNEL",
];

/**
 * Computes the route for every CIDR in the cluster. IP pools, IPAM blocks, and host, workload and tunnel addresses are
 * stored in one trie. A CIDR's route is derived from the entries on its path from the root.
 *
 * Invariants:
 * - The trie contains only nonempty {@link RouteInfo} entries.
 * - `#claims` records the contributions of each resource, by datastore key path.
 * - `#sent` contains the routes last queued in the sequencer.
 * - `#dirty` contains every CIDR whose route may have changed since the last flush.
 */
export class L3RouteResolver {
  readonly #sent: Forwarder<"Route">;
  readonly #hostname: string;
  readonly #trie = new CidrTrie<RouteInfo>();
  readonly #claims = new Map<string, readonly Claim[]>();
  readonly #nodes = new Map<string, MainAddresses>();
  #localSubnets: Partial<Record<4 | 6, Cidr | undefined>> = {};
  /** The sorted CIDRs of each node's claims. Their routes are recomputed when the node's address changes. */
  readonly #networksOfNode = new Map<string, readonly string[]>();
  readonly #dirty = new Map<string, Cidr>();
  /** The distinct values of `types` and `tunnel_type`, of which there are at most 72. All routes share them. */
  readonly #shared = new Map<string, object>();

  constructor(sequencer: EventSequencer, hostname: string) {
    this.#sent = sequencer.routes;
    this.#hostname = hostname;
  }

  /** Number of retained entries, for leak checks. It is 0 after all inputs are deleted and flushed. */
  get size(): number {
    return this.#trie.size + this.#claims.size + this.#nodes.size + this.#networksOfNode.size + this.#sent.size;
  }

  setPool(text: string, pool: IPPool | undefined): void {
    const parsed = parseCidr(text);
    if (parsed === undefined) return;
    const cidr = maskCidr(parsed);
    const info = this.#infoAt(cidr);
    const next = pool && poolInfo(pool);
    if (!sameValue(info.pool, next)) this.#markSubtreeDirty(cidr);
    info.pool = next;
    this.#prune(info);
  }

  /** Sets or removes an IPAM block. `path` is its datastore key path and `text` is its CIDR. */
  setBlock(path: string, text: string, block: Block | undefined): void {
    const routes = block === undefined ? [] : [...blockRoutes(text, block).values()];
    const claims = routes.map(({ cidr, node }): Claim => ({ cidr, node, kind: "block" }));
    this.#replaceClaims(path, claims);
  }

  /** Sets the addresses of a workload on `node`. An empty `nets` removes the workload. */
  setWorkload(path: string, node: string, nets: readonly string[]): void {
    const claims = nets.flatMap((net) => parseCidr(net) ?? []).map((cidr): Claim => ({ cidr, node, kind: "workload" }));
    this.#replaceClaims(path, claims);
  }

  /** Sets the addresses of a peer group, except for those on this host. */
  setPeers(path: string, group: PeerGroup | undefined): void {
    const claims = group?.hosts.flatMap((node, i): Claim | [] => {
      const cidr = parseCidr(group.nets[i] ?? "");
      return cidr === undefined || this.#isLocal(node) ? [] : { cidr, node, kind: "workload" };
    });
    this.#replaceClaims(path, claims ?? []);
  }

  setNode(path: string, name: string, node: NodeResource | undefined): void {
    const old = this.#nodes.get(name);
    const next = node && nodeAddresses(node);
    if (old?.ipv4 !== next?.ipv4 || old?.ipv6 !== next?.ipv6)
      for (const text of this.#networksOfNode.get(name) ?? []) this.#markCidrDirty(text);
    setOrDelete(this.#nodes, name, next && { ipv4: next.ipv4, ipv6: next.ipv6 });
    const hosts = (next?.hosts ?? []).map((cidr): Claim => ({ cidr, node: name, kind: "host" }));
    const tunnels = (next?.tunnels ?? []).map(({ cidr, kind }): Claim => ({ cidr, node: name, kind }));
    this.#replaceClaims(path, hosts.concat(tunnels));
    const subnets = { 4: next?.subnet4, 6: next?.subnet6 };
    if (name !== this.#hostname || sameValue(this.#localSubnets, subnets)) return;
    this.#localSubnets = subnets;
    for (const [cidr] of this.#trie.entries()) this.#dirty.set(formatCidr(cidr), cidr);
  }

  /** Queues a dataplane message for each route that changed. */
  flush(): void {
    for (const [text, cidr] of this.#dirty) {
      const route = this.#trie.get(cidr) === undefined ? undefined : this.#routeOf(text, cidr);
      this.#sent.set(text, route, { msg: "RouteRemove", dst: text });
    }
    this.#dirty.clear();
  }

  /**
   * Computes a route by walking the trie from the root to `cidr`. Longer prefixes take precedence. For the same CIDR, a
   * workload or tunnel overrides a host, which overrides a block.
   */
  #routeOf(text: string, cidr: Cidr): RouteUpdate {
    const types = new Set<RouteType>();
    const blockTypes = new Set<RouteType>();
    let poolType: RouteUpdate["ip_pool_type"] = "NONE";
    let natOutgoing = false;
    let crossSubnet = false;
    let node = "";
    let firstBlock: string | undefined;
    let borrowed = false;
    let leaf: RouteInfo | undefined;
    for (const [, info] of this.#trie.ancestors(cidr)) {
      leaf = info;
      if (info.pool !== undefined) {
        if (info.pool.type !== "NONE") poolType = info.pool.type;
        natOutgoing ||= info.pool.natOutgoing;
        crossSubnet ||= info.pool.crossSubnet;
      }
      const block = info.blocks[0];
      if (block === undefined) continue;
      node = block;
      blockTypes.add(this.#isLocal(block) ? "LOCAL_WORKLOAD" : "REMOTE_WORKLOAD");
      firstBlock ??= block;
      if (block !== firstBlock) borrowed = true;
    }
    const host = leaf?.hosts[0];
    const ref = leaf?.refs[0];
    if (host !== undefined) {
      node = host;
      types.add(this.#isLocal(host) ? "LOCAL_HOST" : "REMOTE_HOST");
    }
    if (ref !== undefined) {
      node = ref.node;
      if (firstBlock !== undefined && ref.node !== firstBlock) borrowed = true;
      if (ref.kind === "workload") types.add(this.#isLocal(ref.node) ? "LOCAL_WORKLOAD" : "REMOTE_WORKLOAD");
      else types.add(this.#isLocal(ref.node) ? "LOCAL_TUNNEL" : "REMOTE_TUNNEL");
    }
    const tunnels = leaf?.tunnels() ?? new Set<RefKind>();
    const isTunnelAddress = tunnels.size > (tunnels.has("workload") ? 1 : 0);
    // Host and tunnel addresses do not inherit the workload route type from an enclosing block.
    if (host === undefined && (leaf?.blocks[0] !== undefined || !isTunnelAddress))
      for (const type of blockTypes) types.add(type);
    const addresses = this.#nodes.get(node);
    return {
      msg: "RouteUpdate",
      dst: text,
      types: this.#share(TYPES.filter((type) => types.has(type))),
      ip_pool_type: poolType,
      dst_node_name: node,
      dst_node_ip: (cidr.family === 4 ? addresses?.ipv4 : addresses?.ipv6) ?? "",
      same_subnet: crossSubnet && this.#isInLocalSubnet(cidr.family, addresses),
      nat_outgoing: natOutgoing,
      local_workload: ref?.kind === "workload" && this.#isLocal(ref.node),
      tunnel_type: this.#share({
        ipip: tunnels.has("ipip"),
        vxlan: tunnels.has("vxlan"),
        wireguard: tunnels.has("wireguard"),
      }),
      borrowed,
    };
  }

  #share<T extends object>(value: T): T {
    return getOrInsert(this.#shared, JSON.stringify(value), () => value) as T;
  }

  #isLocal(node: string): boolean {
    return node === this.#hostname;
  }

  #isInLocalSubnet(family: 4 | 6, node: MainAddresses | undefined): boolean {
    const subnet = this.#localSubnets[family];
    const address = parseAddress((family === 4 ? node?.ipv4 : node?.ipv6) ?? "");
    return subnet !== undefined && address !== undefined && containsAddress(subnet, address);
  }

  /** Replaces all CIDR-to-node associations that one IPAM block, Node or workload contributes. */
  #replaceClaims(source: string, claims: readonly Claim[]): void {
    const byKey = (list: readonly Claim[] = []): Map<string, Claim> =>
      new Map(list.map((claim) => [`${claim.kind} ${formatCidr(claim.cidr)} ${claim.node}`, claim]));
    const old = byKey(this.#claims.get(source));
    const next = byKey(claims);
    for (const [key, claim] of next) if (!old.has(key)) this.#apply(claim, 1);
    for (const [key, claim] of old) if (!next.has(key)) this.#apply(claim, -1);
    setOrDelete(this.#claims, source, claims.length > 0 ? claims : undefined);
  }

  #apply({ cidr, node, kind }: Claim, change: 1 | -1): void {
    const info = this.#infoAt(cidr);
    const text = formatCidr(cidr);
    info.count(node, kind, change);
    // Recompute the routes inside an IPAM block, because the node that owns the block determines which of its
    // addresses count as borrowed.
    if (kind === "block") this.#markSubtreeDirty(cidr);
    else this.#dirty.set(text, cidr);
    const networks = withChange(this.#networksOfNode.get(node) ?? [], text, change, compareStrings);
    setOrDelete(this.#networksOfNode, node, networks.length > 0 ? networks : undefined);
    this.#prune(info);
  }

  #infoAt(cidr: Cidr): RouteInfo {
    return getOrInsert(this.#trie, cidr, () => new RouteInfo(cidr));
  }

  #prune(info: RouteInfo): void {
    if (info.isEmpty) this.#trie.delete(info.cidr);
  }

  #markSubtreeDirty(cidr: Cidr): void {
    for (const [inner] of this.#trie.descendants(cidr)) this.#dirty.set(formatCidr(inner), inner);
  }

  #markCidrDirty(text: string): void {
    const cidr = parseCidr(text);
    if (cidr === undefined) return;
    this.#dirty.set(text, cidr);
    // Routes inside an IPAM block can inherit the block's node, so they must be recomputed too.
    this.#markSubtreeDirty(cidr);
  }
}
