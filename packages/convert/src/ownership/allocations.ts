import { addCount, setOrDelete } from "@bulrush/base";
import { type Cidr, CidrTrie, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import type { Block } from "@bulrush/model";
import { type Claim, type Decide, isGranted, isStatusOfPod, rowOf, type Surroundings } from "./precedence.ts";
import { cidrOfClaim, RangeTable } from "./range-table.ts";

/**
 * Finds the node to which an address is allocated, from IP pools, IPAM blocks and pod CIDRs, and knows which nodes
 * are live.
 *
 * Kubernetes assigns pod CIDRs even if the CNI plugin ignores them. Each node with pods therefore votes: for pod CIDRs
 * if all its pods are inside its own, and otherwise against.
 *
 * Invariant: `place` gives an address a new result only if it is in `staleRanges`, or `closeVote` has returned true.
 */
export class Allocations {
  /** The caller places the claims in these ranges again, and empties the list. */
  readonly staleRanges: Cidr[] = [];
  /** The nodes whose Node exists and is not unreachable. The caller maintains it. */
  readonly liveNodes: Set<string> = new Set();
  readonly #blocks = new RangeTable();
  readonly #podCidrs = new RangeTable();
  readonly #pools = new CidrTrie<true>();
  readonly #blocksByNode = new Map<string, number>();
  readonly #podCidrsByNode = new Map<string, number>();
  /** The early addresses of each node's pods. Their rows depend on whether the node has pod CIDRs. No set is empty. */
  readonly #earlyByNode = new Map<string, Set<Claim>>();
  /** The number of addresses in the statuses of each node's pods, and how many are outside its pod CIDRs. */
  readonly #podsByNode = new Map<string, { total: number; outside: number }>();
  /** The number of primary addresses that each node has in a /24 or /64, by that subnet. */
  readonly #nodesBySubnet = new Map<string, Map<string, number>>();
  /** The votes for pod CIDRs, minus those against. */
  #votes = 0;
  /** The sign of `#votes` at the last `closeVote`. */
  #majority = 0;

  setPool(pool: Cidr, exists: boolean): void {
    // Only a pool's existence matters, and deciding all its addresses again takes a second in the largest clusters.
    if ((this.#pools.get(pool) ?? false) === exists) return;
    if (exists) this.#pools.set(pool, true);
    else this.#pools.delete(pool);
    this.staleRanges.push(pool);
  }

  /** Records an added (1) or removed (-1) claim of any use. Call `settleRange` after all those of an update. */
  count(claim: Claim, change: 1 | -1): void {
    this.#tableOf(claim)?.[change > 0 ? "add" : "delete"](claim);
    if (claim.use === "block") addCount(this.#blocksByNode, claim.claimant.node, change);
    if (claim.use === "pod-cidr") this.#countPodCidr(claim, change);
    if (claim.use === "early") this.#countEarly(claim, change);
    if (claim.use === "node" || claim.use === "node-annotation") this.#countNode(claim, change);
    this.#countPod(claim, change);
  }

  /** Decides the ranges that overlap an added or removed claim, if that is a claim to a range. */
  settleRange(changed: Claim, decide: Decide): void {
    const table = this.#tableOf(changed);
    if (table === undefined) return;
    const cidr = cidrOfClaim(changed);
    if (isGranted(changed)) this.staleRanges.push(cidr);
    table.settle(changed, (claim, outcome, rival) => {
      if (claim.outcome !== outcome) this.staleRanges.push(cidrOfClaim(claim));
      decide(claim, outcome, rival);
    });
    if (table !== this.#blocks) return;
    // The first block makes a pool managed.
    for (const [pool] of this.#pools.ancestors(cidr)) if (table.countWithin(pool, 2) < 2) this.staleRanges.push(pool);
  }

  /** Puts the votes into effect. Returns true if the majority has changed, which can affect every address. */
  closeVote(): boolean {
    const before = this.#majority;
    this.#majority = Math.sign(this.#votes);
    return this.#majority !== before;
  }

  /** See `Nodes` in precedence.ts. */
  hasAllocations(node: string): boolean {
    return this.#majority >= 0 || this.#blocksByNode.has(node);
  }

  /** Sets `isInPodCidr`, `allocatedTo` and `row` in the claims to one address, MAC address or key. */
  place(text: string, claims: readonly Claim[]): void {
    const address = parseCidr(text);
    const pool = address && this.#pools.lookup(address)?.[0];
    const podCidrNode = address && this.#podCidrs.lookup(address)?.[1].claimant.node;
    const blockNode = address && this.#allocatedByBlock(address);
    // An agent can create a block with any CIDR, so a block counts only inside a pool or its node's pod CIDR.
    const blockCounts = pool !== undefined || blockNode === podCidrNode;
    const surroundings: Surroundings = {
      isInUnmanagedPool: () => pool !== undefined && this.#blocks.countWithin(pool, 1) === 0,
      isInNodeSubnet: () => ((address && this.#nodesBySubnet.get(formatCidr(subnetOf(address)))?.size) ?? 0) > 1,
      lacksPodCidrs: (node) => this.#majority < 0 || !this.#podCidrsByNode.has(node),
    };
    for (const claim of claims) {
      if (claim.isInPodCidr !== (podCidrNode === claim.claimant.node)) {
        this.#countPod(claim, -1);
        claim.isInPodCidr = !claim.isInPodCidr;
        this.#countPod(claim, 1);
      }
      claim.allocatedTo = this.#allocatedTo(claim, blockCounts ? blockNode : undefined, podCidrNode);
      claim.row = rowOf(claim, surroundings);
    }
  }

  /** Chooses between the node of the address's block and the node of its pod CIDR. */
  #allocatedTo(claim: Claim, blockNode: string | undefined, podCidrNode: string | undefined): string | undefined {
    if (this.#majority < 0) return blockNode;
    // A cluster that has replaced Calico's IPAM can still have its blocks. Only tunnel addresses still come from them.
    if (claim.isInPodCidr && claim.use !== "tunnel") return podCidrNode;
    // While the vote is tied, a pod in another node's pod CIDR may be right, so it loses only to a rival.
    if (this.#majority === 0 && isStatusOfPod(claim)) return blockNode;
    return blockNode ?? podCidrNode;
  }

  /** Returns the node that has borrowed an address, or else the node with affinity for its block. */
  #allocatedByBlock(address: Cidr): string | undefined {
    const [range, claim] = this.#blocks.lookup(address) ?? [];
    if (range === undefined || claim === undefined) return undefined;
    const { allocations, attributes } = claim.claimant.update.value as Block;
    const ordinal = address.words.reduce((sum, word, i) => sum * 2 ** 32 + word - (range.words[i] ?? 0), 0);
    return attributes[allocations?.[ordinal] ?? -1]?.secondary?.["node"] || claim.claimant.node || undefined;
  }

  #tableOf({ use }: Claim): RangeTable | undefined {
    return use === "block" ? this.#blocks : use === "pod-cidr" ? this.#podCidrs : undefined;
  }

  #countPodCidr({ claimant: { node } }: Claim, change: 1 | -1): void {
    addCount(this.#podCidrsByNode, node, change);
    for (const early of this.#earlyByNode.get(node) ?? []) this.staleRanges.push(cidrOfClaim(early));
  }

  #countEarly(claim: Claim, change: 1 | -1): void {
    const { node } = claim.claimant;
    const claims = this.#earlyByNode.get(node) ?? new Set();
    if (change > 0) claims.add(claim);
    else claims.delete(claim);
    setOrDelete(this.#earlyByNode, node, claims.size === 0 ? undefined : claims);
  }

  #countPod(claim: Claim, change: 1 | -1): void {
    if (!isStatusOfPod(claim)) return;
    const { node } = claim.claimant;
    const pods = this.#podsByNode.get(node) ?? { total: 0, outside: 0 };
    const vote = (): number => (pods.total === 0 ? 0 : pods.outside === 0 ? 1 : -1);
    this.#votes -= vote();
    pods.total += change;
    if (!claim.isInPodCidr) pods.outside += change;
    this.#votes += vote();
    setOrDelete(this.#podsByNode, node, pods.total === 0 ? undefined : pods);
  }

  #countNode(claim: Claim, change: 1 | -1): void {
    const subnet = subnetOf(cidrOfClaim(claim));
    const nodes = this.#nodesBySubnet.get(formatCidr(subnet)) ?? new Map<string, number>();
    addCount(nodes, claim.claimant.node, change);
    setOrDelete(this.#nodesBySubnet, formatCidr(subnet), nodes.size === 0 ? undefined : nodes);
    if (nodes.size <= 2) this.staleRanges.push(subnet);
  }
}

function subnetOf(address: Cidr): Cidr {
  return maskCidr({ ...address, prefixLength: address.family === 4 ? 24 : 64 });
}
