import { addCount, setOrDelete } from "@bulrush/base";
import { type Cidr, CidrTrie, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import type { Block } from "@bulrush/model";
import { type Claim, type Decide, isGranted, isStatusOfPod, rowOf, type RowConditions } from "./precedence.ts";
import { cidrOfClaim, RangeTable } from "./range-table.ts";

/** The number of addresses in the statuses of one node's pods, and how many are outside the node's pod CIDRs. */
interface PodAddressCounts {
  total: number;
  outside: number;
}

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
  readonly #podsByNode = new Map<string, PodAddressCounts>();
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
    const table = this.#tableOf(claim);
    if (change > 0) table?.add(claim);
    else table?.delete(claim);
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
    // A pool becomes managed with its first block, and unmanaged when its last block is deleted.
    for (const [pool] of this.#pools.ancestors(cidr)) {
      const hasAtMostOneBlock = table.countWithin(pool, 2) < 2;
      if (hasAtMostOneBlock) this.staleRanges.push(pool);
    }
  }

  /** Puts the votes into effect. Returns true if the majority has changed, which can affect every address. */
  closeVote(): boolean {
    const before = this.#majority;
    this.#majority = Math.sign(this.#votes);
    return this.#majority !== before;
  }

  /** Returns whether the node's pods get allocated addresses, from pod CIDRs or from a block of the node. */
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
    const isBlockTrusted = pool !== undefined || blockNode === podCidrNode;
    const trustedBlockNode = isBlockTrusted ? blockNode : undefined;
    const conditions: RowConditions = {
      isInUnmanagedPool: () => pool !== undefined && this.#blocks.countWithin(pool, 1) === 0,
      isInNodeSubnet: () => address !== undefined && this.#countNodesInSubnetOf(address) > 1,
      lacksPodCidrs: (node) => this.#majority < 0 || !this.#podCidrsByNode.has(node),
    };
    for (const claim of claims) {
      const isInPodCidr = podCidrNode === claim.claimant.node;
      if (claim.isInPodCidr !== isInPodCidr) {
        this.#countPod(claim, -1);
        claim.isInPodCidr = isInPodCidr;
        this.#countPod(claim, 1);
      }
      claim.allocatedTo = this.#allocatedTo(claim, trustedBlockNode, podCidrNode);
      claim.row = rowOf(claim, conditions);
    }
  }

  #countNodesInSubnetOf(address: Cidr): number {
    const subnet = formatCidr(subnetOf(address));
    return this.#nodesBySubnet.get(subnet)?.size ?? 0;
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
    const attributeIndex = allocations?.[offsetInRange(address, range)] ?? -1;
    const borrower = attributes[attributeIndex]?.secondary?.["node"];
    return borrower || claim.claimant.node || undefined;
  }

  #tableOf({ use }: Claim): RangeTable | undefined {
    if (use === "block") return this.#blocks;
    if (use === "pod-cidr") return this.#podCidrs;
    return undefined;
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
    this.#votes -= voteOf(pods);
    pods.total += change;
    if (!claim.isInPodCidr) pods.outside += change;
    this.#votes += voteOf(pods);
    setOrDelete(this.#podsByNode, node, pods.total === 0 ? undefined : pods);
  }

  #countNode(claim: Claim, change: 1 | -1): void {
    const subnet = subnetOf(cidrOfClaim(claim));
    const key = formatCidr(subnet);
    const nodes = this.#nodesBySubnet.get(key) ?? new Map<string, number>();
    addCount(nodes, claim.claimant.node, change);
    setOrDelete(this.#nodesBySubnet, key, nodes.size === 0 ? undefined : nodes);
    // `isInNodeSubnet` needs two nodes, so further nodes do not change it.
    if (nodes.size <= 2) this.staleRanges.push(subnet);
  }
}

function subnetOf(address: Cidr): Cidr {
  return maskCidr({ ...address, prefixLength: address.family === 4 ? 24 : 64 });
}

/** Returns 1 if a node votes for pod CIDRs, -1 if it votes against, and 0 if it has no pods. */
function voteOf({ total, outside }: PodAddressCounts): number {
  if (total === 0) return 0;
  return outside === 0 ? 1 : -1;
}

/** Returns the distance of an address from the first address of a range that contains it. */
function offsetInRange(address: Cidr, range: Cidr): number {
  return address.words.reduce((offset, word, i) => offset * 2 ** 32 + word - (range.words[i] ?? 0), 0);
}
