import { compareStrings, getOrInsert, setOrDelete } from "@bulrush/base";
import { type Cidr, CidrTrie, maxPrefixLength, parseCidr } from "@bulrush/ip";
import {
  type Block,
  blockOwner,
  CONTESTED_ADDRESSES_ANNOTATION,
  sameValue,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { Problem } from "../item/problem.ts";
import { Allocations } from "./allocations.ts";
import { filterClaims, isRange, type AddressUse } from "./claims.ts";
import { conflictOf, isConflict } from "./conflicts.ts";
import { type Claim, type Claimant, contest, type Decide, isGranted } from "./precedence.ts";

/**
 * Addresses are indexed in buckets of this many low bits, so that a change of a range finds the claims inside it. A
 * bucket has the size of a default IPAM block, which then does not have its neighbors' addresses decided again.
 */
const BUCKET_BITS = 6;
/** An address with more claims than this is decided once per batch, because each decision visits all its claims. */
const MAX_EAGER_CLAIMS = 64;

/**
 * Decides who owns each address, and removes every other claim from a stream of updates. The output depends only on
 * the current key-value pairs, not on their order or history. This class has no rules: it finds the addresses that an
 * update affects, and has them decided again.
 *
 * ```
 *  update ──> its claims ──> allocation and row of each claim ──> contest per address ──> updates
 *             claims.ts      allocations.ts                       precedence.ts
 * ```
 *
 * Invariant: between calls, every claim's row and outcome are current, and `#previousGrants` and the `#stale`
 * collections are empty.
 */
export class AddressOwnership {
  readonly #claimants = new Map<string, Claimant>();
  /** The claims to each address, MAC address or key. Ranges are in `#allocations`. */
  readonly #claims = new Map<string, readonly Claim[]>();
  readonly #buckets = new CidrTrie<Set<string>>();
  readonly #allocations = new Allocations();
  /** The claims whose outcome is not "granted". Only where one has a rival does it matter which nodes are live. */
  readonly #conflicts = new Set<Claim>();
  /** Set if a node's liveness, or the blocks of a node that is not live, changed during this batch. */
  #haveNodesChanged = false;
  #conflictChanges = 0;
  /** These sets are replaced, because `clear` allocates in the old generation once a set has been promoted. */
  #staleAddresses = new Set<string>();
  #staleClaimants = new Set<Claimant>();
  /** For each claimant whose granted claims may have changed, those that were granted at its last update. */
  #previousGrants = new Map<Claimant, readonly Claim[]>();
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
    // These can revisit many addresses, so they happen at most once per batch.
    const hasMajorityChanged = this.#allocations.closeVote();
    if (hasMajorityChanged) this.#staleAddresses = new Set(this.#claims.keys());
    if (this.#haveNodesChanged)
      for (const { rival, text } of this.#conflicts) if (rival) this.#staleAddresses.add(text);
    this.#haveNodesChanged = false;
    if (this.#staleAddresses.size > 0) this.#settle(undefined, out);
    return out;
  }

  /** Describes up to `max` current conflicts. Those of cluster-scoped objects come first, so tenants cannot hide them. */
  conflicts(max: number = Infinity): Problem[] {
    const isPod = ({ claimant }: Claim): number => Number(claimant.update.key.type === "WorkloadEndpoint");
    return [...this.#conflicts]
      .filter(isConflict)
      .sort((a, b) => isPod(a) - isPod(b) || compareClaims(a, b))
      .slice(0, max)
      .map(conflictOf);
  }

  #onUpdate(update: Update, out: Update[]): void {
    const { key, path, value } = update;
    const old = this.#claimants.get(path);
    const next = claimantOf(update);
    const pool = key.type === "IPPool" ? parseCidr(key.cidr) : undefined;
    if (pool !== undefined) this.#allocations.setPool(pool, value !== undefined);
    if (key.type === "Resource" && key.kind === "Node") {
      const isLive = Boolean(value) && !update.isUnreachable;
      this.#setLive(key.name, isLive);
    }
    if (old === undefined && next === undefined && pool === undefined) {
      out.push(update);
      return;
    }
    if (old !== undefined && next !== undefined && hasSameClaims(old, next)) {
      old.update = update;
      if (!this.#staleClaimants.has(old)) out.push(withGrantedClaims(old));
      return;
    }
    if (old !== undefined) this.#staleClaimants.delete(old);
    if (key.type === "Block") {
      const concernsDeadNode = [old, next].some((block) => block && !this.#allocations.liveNodes.has(block.node));
      if (concernsDeadNode) this.#haveNodesChanged = true;
    }
    setOrDelete(this.#claimants, path, next);
    this.#replaceClaims(old?.claims ?? [], next?.claims ?? []);
    if (!this.#isDeferring) this.#settle(next ?? update, out);
    else if (next === undefined) out.push(update);
    else {
      this.#staleClaimants.add(next);
      this.#previousGrants.set(next, old === undefined ? [] : this.#previousGrantsOf(old));
    }
  }

  /** Returns the claims that were granted when the claimant's last update was passed on. */
  #previousGrantsOf(claimant: Claimant): readonly Claim[] {
    return this.#previousGrants.get(claimant) ?? claimant.claims.filter(isGranted);
  }

  #replaceClaims(removed: readonly Claim[], added: readonly Claim[]): void {
    for (const claim of removed) this.#remove(claim);
    for (const claim of added) this.#add(claim);
    for (const claim of removed.concat(added)) this.#allocations.settleRange(claim, this.#decide);
  }

  #setLive(node: string, isLive: boolean): void {
    const { liveNodes } = this.#allocations;
    if (isLive !== liveNodes.has(node)) this.#haveNodesChanged = true;
    if (isLive) liveNodes.add(node);
    else liveNodes.delete(node);
  }

  #add(claim: Claim): void {
    this.#allocations.count(claim, 1);
    if (isRange(claim.use)) return;
    const { text } = claim;
    const others = this.#claims.get(text);
    // Sharing the claimant's list saves an array for every pod with one address.
    const alone = claim.claimant.claims.length === 1 ? claim.claimant.claims : [claim];
    this.#claims.set(text, others === undefined ? alone : others.concat(claim));
    this.#isDeferring ||= (others?.length ?? 0) > MAX_EAGER_CLAIMS;
    this.#staleAddresses.add(text);
    const bucket = bucketOf(text);
    if (bucket === undefined || others !== undefined) return;
    getOrInsert(this.#buckets, bucket, () => new Set()).add(text);
  }

  #remove(claim: Claim): void {
    if (this.#conflicts.delete(claim)) this.#conflictChanges++;
    this.#allocations.count(claim, -1);
    if (isRange(claim.use)) return;
    const { text } = claim;
    const others = this.#claims.get(text)?.filter((other) => other !== claim) ?? [];
    this.#isDeferring ||= others.length > MAX_EAGER_CLAIMS;
    if (others.length > 0) {
      this.#claims.set(text, others);
      this.#staleAddresses.add(text);
      return;
    }
    this.#claims.delete(text);
    const bucket = bucketOf(text);
    if (bucket === undefined) return;
    const addresses = this.#buckets.get(bucket);
    addresses?.delete(text);
    if (addresses?.size === 0) this.#buckets.delete(bucket);
  }

  /**
   * Decides the stale addresses and appends the resulting updates: first the losses, then `cause`, then the gains. A
   * claimant that hands one address over and gains another gets an update for each.
   */
  #settle(cause: Claimant | Update | undefined, out: Update[]): void {
    this.#decideStaleAddresses();
    const gains: Update[] = [];
    for (const claimant of this.#staleClaimants) {
      if (claimant === cause) continue;
      const update = withGrantedClaims(claimant);
      const previous = this.#previousGrantsOf(claimant);
      const granted = claimant.claims.filter(isGranted);
      const gained = without(granted, previous);
      if (gained.length === 0) {
        out.push(update);
        continue;
      }
      const handsOver = without(previous, granted).some((lost) => this.#mayHaveNewOwner(lost));
      if (handsOver) out.push(withGrantedClaims(claimant, gained));
      gains.push(update);
    }
    if (this.#previousGrants.size > 0) this.#previousGrants = new Map();
    if (this.#staleClaimants.size > 0) this.#staleClaimants = new Set();
    if (cause !== undefined) out.push("claims" in cause ? withGrantedClaims(cause) : cause);
    for (const gain of gains) out.push(gain);
  }

  #mayHaveNewOwner({ use, text }: Claim): boolean {
    // A range can go to a claim that only overlaps it.
    if (isRange(use)) return true;
    return this.#claims.get(text)?.some(isGranted) === true;
  }

  #decideStaleAddresses(): void {
    for (const range of this.#allocations.staleRanges.splice(0))
      for (const [, addresses] of this.#buckets.descendants(widenToBucket(range)))
        for (const address of addresses) this.#staleAddresses.add(address);
    for (const address of this.#staleAddresses) {
      const claims = this.#claims.get(address) ?? [];
      this.#allocations.place(address, claims);
      // Sorted claims make every replica name the same rival.
      const sorted = claims.length > 1 ? claims.toSorted(compareClaims) : claims;
      contest(sorted, this.#allocations, this.#decide);
    }
    if (this.#staleAddresses.size > 0) this.#staleAddresses = new Set();
  }

  readonly #decide: Decide = (claim, outcome, rival) => {
    // Any other outcome may need a new description, which also depends on `allocatedTo`.
    if (outcome === "granted" && claim.outcome === "granted") return;
    const previousEffect = effectOf(claim);
    // Record the grants before their first change.
    this.#previousGrants.set(claim.claimant, this.#previousGrantsOf(claim.claimant));
    claim.outcome = outcome;
    claim.rival = rival;
    if (effectOf(claim) !== previousEffect) this.#staleClaimants.add(claim.claimant);
    if (outcome === "granted") this.#conflicts.delete(claim);
    else this.#conflicts.add(claim);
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
      if (value === undefined) return [];
      return value === update.value ? update : { ...update, value };
    }),
    problems: ownership.conflicts(),
  };
}

type ClaimId = Pick<Claim, "use" | "text">;

/** Returns undefined if the update claims nothing. Claims to ranges start as lost, and the others as granted. */
function claimantOf(update: Update): Claimant | undefined {
  const found: ClaimId[] = [];
  filterClaims(update, (use, text) => {
    found.push({ use, text });
    return true;
  });
  if (found.length === 0) return undefined;
  const { createdAtMs = Infinity, key, path } = update;
  const node = nodeOf(update);
  const owner = key.type === "WorkloadEndpoint" ? path : node;
  const claimant: Claimant = { update, node, owner, createdAtMs, claims: [] };
  claimant.claims = withoutDuplicates(found).map(
    ({ use, text }): Claim => ({
      claimant,
      use,
      text,
      row: undefined,
      allocatedTo: undefined,
      isInPodCidr: false,
      outcome: isRange(use) ? "lost" : "granted",
      rival: undefined,
    }),
  );
  return claimant;
}

/** Returns the node of an update that has claims, or "" for an IPAM block without affinity. */
function nodeOf({ key, value }: Update): string {
  if ("hostname" in key) return key.hostname;
  if (key.type === "Resource") return key.name;
  return blockOwner((value as Block).affinity) ?? "";
}

function withoutDuplicates(claims: readonly ClaimId[]): readonly ClaimId[] {
  if (claims.length === 1) return claims;
  const byKey = new Map(claims.map((claim) => [claimKey(claim.use, claim.text), claim]));
  return [...byKey.values()];
}

function claimKey(use: AddressUse, text: string): string {
  return `${use} ${text}`;
}

/**
 * Returns the claims whose text is not among `others`. The use does not count, because it changes when a pod starts or
 * terminates, although the pod keeps its address.
 */
function without(claims: readonly Claim[], others: readonly Claim[]): Claim[] {
  const texts = new Set(others.map(({ text }) => text));
  return claims.filter(({ text }) => !texts.has(text));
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
 * Returns what a claim's outcome does to its object. A running pod that has lost its address to another node is
 * "disputed". If the rival is on the pod's own node, that node's container runtime knows who has the address, so the pod
 * is only "contested", like a starting or terminating pod with any rival.
 */
function effectOf(claim: Claim): "kept" | "removed" | "contested" | "disputed" {
  const { claimant, outcome, rival, use } = claim;
  if (isGranted(claim)) return "kept";
  if (claimant.update.key.type !== "WorkloadEndpoint" || outcome === "deferred") return "removed";
  return use === "pod" && rival?.node !== claimant.node ? "disputed" : "contested";
}

/** Returns a claimant's update without its refused claims, and without the `withheld` ones. */
function withGrantedClaims({ claims, update }: Claimant, withheld: readonly Claim[] = []): Update {
  if (withheld.length === 0 && claims.every(isGranted)) return update;
  const refused = claims.filter((claim) => !isGranted(claim)).concat(withheld);
  const refusedKeys = new Set(refused.map(({ use, text }) => claimKey(use, text)));
  const value = filterClaims(update, (use, text) => !refusedKeys.has(claimKey(use, text)));
  const effects = new Set(claims.map(effectOf));
  if (!effects.has("disputed") && !effects.has("contested"))
    return { ...update, value, type: value === undefined ? "deleted" : update.type };
  const endpoint = value as WorkloadEndpoint;
  const annotations = new Map(endpoint.annotations);
  if (effects.has("disputed")) annotations.set(UNCONFIRMED_ADDRESSES_ANNOTATION, "disputed");
  else annotations.set(CONTESTED_ADDRESSES_ANNOTATION, "true");
  return { ...update, value: { ...endpoint, annotations } };
}

function bucketOf(text: string): Cidr | undefined {
  const address = parseCidr(text);
  return address && widenToBucket(address);
}

function widenToBucket(cidr: Cidr): Cidr {
  return { ...cidr, prefixLength: Math.min(cidr.prefixLength, maxPrefixLength(cidr.family) - BUCKET_BITS) };
}
