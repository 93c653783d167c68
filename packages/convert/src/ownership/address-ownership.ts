import { addCount, compareStrings, setOrDelete } from "@bulrush/base";
import { type Cidr, formatCidr, maskCidr, maxPrefixLength, parseCidr } from "@bulrush/ip";
import {
  type Block,
  blockOwner,
  sameValue,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { Problem } from "../item/problem.ts";
import { filterClaims, isRange, type Use } from "./claims.ts";
import { conflictOf, isConflict } from "./conflicts.ts";
import {
  type Claim,
  type Claimant,
  contest,
  isGranted,
  isStatusOfPod,
  type Outcome,
  rankOf,
  type Surroundings,
} from "./precedence.ts";
import { cidrOfClaim, cidrTries, RangeTable } from "./range-table.ts";

/** Addresses are indexed in buckets of this many low bits, so that a change of a range finds the claims inside it. */
const BUCKET_BITS = 8;
/** An address with more claims than this is decided once per batch, because each decision visits all its claims. */
const MAX_EAGER_CLAIMS = 64;

/**
 * Decides who owns each address, and removes every other claim from a stream of updates. The rules are in
 * `precedence.ts`. The output depends only on the current key-value pairs, not on their order or history.
 *
 * ```
 *  update ──> claims ──> ranges (blocks, pod CIDRs) ──> rank of each address claim ──> contest per address ──> updates
 * ```
 *
 * Invariant: between calls, every claim's rank and outcome are current, and the `#stale` collections are empty.
 */
export class AddressOwnership {
  readonly #claimants = new Map<string, Claimant>();
  /** The claims to each address, MAC address or key. Ranges are in `#blocks` and `#podCidrs`. */
  readonly #claims = new Map<string, readonly Claim[]>();
  readonly #buckets = cidrTries<Set<string>>();
  readonly #blocks = new RangeTable();
  readonly #podCidrs = new RangeTable();
  readonly #pools = cidrTries<true>();
  /** The number of addresses in the statuses of each node's pods, and how many are outside its pod CIDRs. */
  readonly #podsByNode = new Map<string, { total: number; outside: number }>();
  /** The nodes with pods only inside their pod CIDRs, minus the nodes with a pod outside them. */
  #podCidrVotes = 0;
  /** The sign of the votes. Kubernetes assigns pod CIDRs even if the CNI plugin ignores them. */
  #podCidrVerdict = 0;
  /** The number of primary addresses that each node has in a /24 or /64, by that subnet. */
  readonly #nodesBySubnet = new Map<string, Map<string, number>>();
  readonly #conflicts = new Set<Claim>();
  #conflictChanges = 0;
  readonly #staleRanges: Cidr[] = [];
  /** Both sets are replaced, because `clear` allocates in the old generation once a set has been promoted. */
  #staleAddresses = new Set<string>();
  #staleClaimants = new Set<Claimant>();
  /** Set while the decisions wait for the end of the batch. */
  #isDeferring = false;

  /** Increases whenever the result of `conflicts` may have changed. */
  get conflictChanges(): number {
    return this.#conflictChanges;
  }

  /**
   * Returns the updates to pass on in place of `updates`, including those of other keys whose claims were affected. An
   * address is taken from its old owner before it is given to the new one.
   */
  filter(updates: readonly Update[]): Update[] {
    const out: Update[] = [];
    for (const update of updates) this.#onUpdate(update, out);
    if (this.#isDeferring) this.#settle(undefined, out);
    this.#isDeferring = false;
    // This revisits every address, so it happens at most once per batch.
    if (this.#podCidrVerdict !== Math.sign(this.#podCidrVotes)) {
      this.#podCidrVerdict = Math.sign(this.#podCidrVotes);
      for (const address of this.#claims.keys()) this.#staleAddresses.add(address);
      this.#settle(undefined, out);
    }
    return out;
  }

  /** Describes up to `max` current conflicts. Those of cluster-scoped objects come first, so tenants cannot hide them. */
  conflicts(max: number = Infinity): Problem[] {
    const isPod = ({ claimant }: Claim): number => Number(claimant.update.key.type === "WorkloadEndpoint");
    return [...this.#conflicts]
      .sort((a, b) => isPod(a) - isPod(b) || compareClaims(a, b))
      .slice(0, max)
      .map(conflictOf);
  }

  #onUpdate(update: Update, out: Update[]): void {
    const { key, path, value } = update;
    const old = this.#claimants.get(path);
    const next = claimantOf(update);
    const pool = key.type === "IPPool" ? parseCidr(key.cidr) : undefined;
    if (old === undefined && next === undefined && pool === undefined) return void out.push(update);
    if (old !== undefined && next !== undefined && hasSameClaims(old, next)) {
      old.update = update;
      if (!this.#staleClaimants.has(old)) out.push(withGrantedClaims(old));
      return;
    }
    if (old !== undefined) this.#staleClaimants.delete(old);
    // Only a pool's existence matters, and deciding all its addresses again takes a second in the largest clusters.
    if (pool !== undefined && (this.#pools[pool.family].get(pool) ?? false) !== (value !== undefined)) {
      if (value === undefined) this.#pools[pool.family].delete(pool);
      else this.#pools[pool.family].set(pool, true);
      this.#staleRanges.push(pool);
    }
    setOrDelete(this.#claimants, path, next);
    for (const claim of old?.claims ?? []) this.#remove(claim);
    for (const claim of next?.claims ?? []) this.#add(claim);
    for (const claim of [...(old?.claims ?? []), ...(next?.claims ?? [])]) this.#settleRange(claim);
    if (!this.#isDeferring) this.#settle(next ?? update, out);
    else if (next === undefined) out.push(update);
    else this.#staleClaimants.add(next);
  }

  #tableOf({ use }: Claim): RangeTable | undefined {
    return use === "block" ? this.#blocks : use === "pod-cidr" ? this.#podCidrs : undefined;
  }

  #add(claim: Claim): void {
    const table = this.#tableOf(claim);
    if (table !== undefined) return table.add(claim);
    const { text } = claim;
    const others = this.#claims.get(text);
    // Sharing the claimant's list saves an array for every pod with one address.
    const alone = claim.claimant.claims.length === 1 ? claim.claimant.claims : [claim];
    this.#claims.set(text, others === undefined ? alone : others.concat(claim));
    this.#isDeferring ||= (others?.length ?? 0) > MAX_EAGER_CLAIMS;
    this.#staleAddresses.add(text);
    this.#countPod(claim, 1);
    this.#countNode(claim, 1);
    const bucket = bucketOf(text);
    if (bucket === undefined || others !== undefined) return;
    const addresses = this.#buckets[bucket.family].get(bucket);
    if (addresses === undefined) this.#buckets[bucket.family].set(bucket, new Set([text]));
    else addresses.add(text);
  }

  #remove(claim: Claim): void {
    if (this.#conflicts.delete(claim)) this.#conflictChanges++;
    const table = this.#tableOf(claim);
    if (table !== undefined) return table.delete(claim);
    const { text } = claim;
    const others = this.#claims.get(text)?.filter((other) => other !== claim) ?? [];
    this.#isDeferring ||= others.length > MAX_EAGER_CLAIMS;
    this.#countPod(claim, -1);
    this.#countNode(claim, -1);
    if (others.length > 0) {
      this.#claims.set(text, others);
      this.#staleAddresses.add(text);
      return;
    }
    this.#claims.delete(text);
    const bucket = bucketOf(text);
    if (bucket === undefined) return;
    const addresses = this.#buckets[bucket.family].get(bucket);
    if (addresses?.delete(text) && addresses.size === 0) this.#buckets[bucket.family].delete(bucket);
  }

  #countPod(claim: Claim, change: 1 | -1): void {
    if (!isStatusOfPod(claim)) return;
    const { node } = claim.claimant;
    const pods = this.#podsByNode.get(node) ?? { total: 0, outside: 0 };
    const vote = (): number => (pods.total === 0 ? 0 : pods.outside === 0 ? 1 : -1);
    this.#podCidrVotes -= vote();
    pods.total += change;
    if (!claim.isInPodCidr) pods.outside += change;
    this.#podCidrVotes += vote();
    if (pods.total === 0) this.#podsByNode.delete(node);
    else this.#podsByNode.set(node, pods);
  }

  #countNode(claim: Claim, change: 1 | -1): void {
    if (claim.use !== "node" && claim.use !== "node-annotation") return;
    const subnet = subnetOf(cidrOfClaim(claim));
    const nodes = this.#nodesBySubnet.get(formatCidr(subnet)) ?? new Map<string, number>();
    addCount(nodes, claim.claimant.node, change);
    setOrDelete(this.#nodesBySubnet, formatCidr(subnet), nodes.size === 0 ? undefined : nodes);
    if (nodes.size <= 2) this.#staleRanges.push(subnet);
  }

  /** Updates the outcomes of the ranges that overlap an added or removed claim, if that is a claim to a range. */
  #settleRange(changed: Claim): void {
    const table = this.#tableOf(changed);
    if (table === undefined) return;
    const cidr = cidrOfClaim(changed);
    if (isGranted(changed)) this.#staleRanges.push(cidr);
    table.settle(changed, (claim, outcome, rival) => {
      if (claim.outcome !== outcome) this.#staleRanges.push(cidrOfClaim(claim));
      this.#decide(claim, outcome, rival);
    });
    if (table !== this.#blocks) return;
    // The first block makes a pool managed.
    for (const [pool] of this.#pools[cidr.family].ancestors(cidr))
      if (table.countWithin(pool, 2) < 2) this.#staleRanges.push(pool);
  }

  /** Updates the outcomes of the stale addresses, and appends the results around the update that caused them. */
  #settle(cause: Claimant | Update | undefined, out: Update[]): void {
    for (const range of this.#staleRanges.splice(0))
      for (const [, addresses] of this.#buckets[range.family].descendants(widenToBucket(range)))
        for (const address of addresses) this.#staleAddresses.add(address);
    for (const address of this.#staleAddresses) {
      const claims = this.#claims.get(address) ?? [];
      this.#rank(address, claims);
      // Sorted claims make every replica name the same rival.
      contest(claims.length > 1 ? claims.toSorted(compareClaims) : claims, this.#decide);
    }
    this.#staleAddresses = new Set();
    const gains: Update[] = [];
    for (const claimant of this.#staleClaimants)
      if (claimant !== cause) (claimant.claims.every(isGranted) ? gains : out).push(withGrantedClaims(claimant));
    this.#staleClaimants = new Set();
    if (cause !== undefined) out.push("claims" in cause ? withGrantedClaims(cause) : cause);
    for (const gain of gains) out.push(gain);
  }

  #rank(text: string, claims: readonly Claim[]): void {
    const address = parseCidr(text);
    const pool = address && this.#pools[address.family].lookup(address)?.[0];
    const inPodCidr = address && this.#podCidrs.lookup(address)?.[1].claimant.node;
    const blockNode = address && this.#allocatedByBlock(address);
    // An agent can create a block with any CIDR, so a block counts only inside a pool or its node's pod CIDR.
    const inBlock = pool !== undefined || blockNode === inPodCidr ? blockNode : undefined;
    const surroundings: Surroundings = {
      isInUnmanagedPool: () => pool !== undefined && this.#blocks.countWithin(pool, 1) === 0,
      isInNodeSubnet: () => ((address && this.#nodesBySubnet.get(formatCidr(subnetOf(address)))?.size) ?? 0) > 1,
    };
    for (const claim of claims) {
      const { node } = claim.claimant;
      if (claim.isInPodCidr !== (inPodCidr === node)) {
        this.#countPod(claim, -1);
        claim.isInPodCidr = !claim.isInPodCidr;
        this.#countPod(claim, 1);
      }
      // While the vote is tied, a pod outside its node's pod CIDRs may be right, so it loses only to a rival.
      const minVerdict = isStatusOfPod(claim) && !claim.isInPodCidr ? 1 : 0;
      const byPodCidr = this.#podCidrVerdict >= minVerdict ? inPodCidr : undefined;
      // A cluster that has replaced Calico's IPAM can still have its blocks.
      claim.allocatedTo = byPodCidr === node && claim.use !== "tunnel" ? node : (inBlock ?? byPodCidr);
      claim.rank = rankOf(claim, surroundings);
    }
  }

  /** Returns the node that has borrowed an address, or else the node with affinity for its block. */
  #allocatedByBlock(address: Cidr): string | undefined {
    const [range, claim] = this.#blocks.lookup(address) ?? [];
    if (range === undefined || claim === undefined) return undefined;
    const { allocations, attributes } = claim.claimant.update.value as Block;
    const ordinal = address.words.reduce((sum, word, i) => sum * 2 ** 32 + word - (range.words[i] ?? 0), 0);
    return attributes[allocations?.[ordinal] ?? -1]?.secondary?.["node"] || claim.claimant.node || undefined;
  }

  readonly #decide = (claim: Claim, outcome: Outcome, rival?: Claimant): void => {
    // The description of a conflict also depends on `allocatedTo`.
    if (claim.outcome === outcome && claim.rival === rival && !this.#conflicts.has(claim)) return;
    const [wasGranted, wasDisputed] = [isGranted(claim), isDisputed(claim)];
    claim.outcome = outcome;
    claim.rival = rival;
    if (isGranted(claim) !== wasGranted || isDisputed(claim) !== wasDisputed) this.#staleClaimants.add(claim.claimant);
    if (isConflict(claim)) this.#conflicts.add(claim);
    else if (!this.#conflicts.delete(claim)) return;
    this.#conflictChanges++;
  };
}

/** Applies {@link AddressOwnership} to the complete contents of a datastore. The order of the keys is preserved. */
export function withOwnedAddresses(updates: readonly Update[]): { updates: Update[]; problems: Problem[] } {
  const ownership = new AddressOwnership();
  const latest = new Map(ownership.filter(updates).map((update) => [update.path, update.value]));
  return {
    updates: updates.flatMap((update) => {
      const value = latest.get(update.path);
      return value === undefined ? [] : value === update.value ? update : { ...update, value };
    }),
    problems: ownership.conflicts(),
  };
}

/** Returns undefined if the update claims nothing. Claims to ranges start as lost, and the others as granted. */
function claimantOf(update: Update): Claimant | undefined {
  const found: (readonly [Use, string])[] = [];
  filterClaims(update, (use, text) => found.push([use, text]) > 0);
  if (found.length === 0) return undefined;
  const { createdAtMs = Infinity, key, path, value } = update;
  const node =
    "hostname" in key
      ? key.hostname
      : key.type === "Resource"
        ? key.name
        : (blockOwner((value as Block).affinity) ?? "");
  const owner = key.type === "WorkloadEndpoint" ? path : node;
  const claimant: Claimant = { update, node, owner, createdAtMs, claims: [] };
  const distinct = found.length === 1 ? found : [...new Map(found.map((claim) => [claim.join(), claim])).values()];
  claimant.claims = distinct.map(
    ([use, text]): Claim => ({
      claimant,
      use,
      text,
      rank: undefined,
      allocatedTo: undefined,
      isInPodCidr: false,
      outcome: isRange(use) ? "lost" : "granted",
      rival: undefined,
    }),
  );
  return claimant;
}

function compareClaims(a: Claim, b: Claim): number {
  const byPath = compareStrings(a.claimant.update.path, b.claimant.update.path);
  return byPath || compareStrings(a.text, b.text) || compareStrings(a.use, b.use);
}

function hasSameClaims(a: Claimant, b: Claimant): boolean {
  return (
    a.owner === b.owner &&
    a.createdAtMs === b.createdAtMs &&
    a.claims.length === b.claims.length &&
    a.claims.every(({ text, use }, i) => text === b.claims[i]?.text && use === b.claims[i].use) &&
    (a.update.key.type !== "Block" || sameValue(a.update.value, b.update.value))
  );
}

/**
 * Returns whether a running pod has lost its address to another node. If the rival is on the pod's own node, that node's
 * container runtime knows who has the address.
 */
function isDisputed(claim: Claim): boolean {
  return claim.use === "pod" && !isGranted(claim) && claim.rival?.node !== claim.claimant.node;
}

function withGrantedClaims({ claims, update }: Claimant): Update {
  if (claims.every(isGranted)) return update;
  const refused = new Set(claims.flatMap((claim) => (isGranted(claim) ? [] : `${claim.use} ${claim.text}`)));
  const value = filterClaims(update, (use, text) => !refused.has(`${use} ${text}`));
  if (!claims.some(isDisputed)) return { ...update, value, type: value === undefined ? "deleted" : update.type };
  const endpoint = value as WorkloadEndpoint;
  const annotations = new Map(endpoint.annotations).set(UNCONFIRMED_ADDRESSES_ANNOTATION, "disputed");
  return { ...update, value: { ...endpoint, annotations } };
}

function subnetOf(address: Cidr): Cidr {
  return maskCidr({ ...address, prefixLength: address.family === 4 ? 24 : 64 });
}

function bucketOf(text: string): Cidr | undefined {
  const address = parseCidr(text);
  return address && widenToBucket(address);
}

function widenToBucket(cidr: Cidr): Cidr {
  return { ...cidr, prefixLength: Math.min(cidr.prefixLength, maxPrefixLength(cidr.family) - BUCKET_BITS) };
}
