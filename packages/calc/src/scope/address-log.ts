import { addCount, copyString, hashSuffix, maxOf, minOf, putRecent } from "@bulrush/base";
import { sameValue, type WorkloadEndpoint } from "@bulrush/model";
import {
  ADDRESS_CHANGES,
  type AddressChange,
  ANY_ADDRESS,
  type KindPosition,
  type KV,
  parseRevision,
} from "@bulrush/proto";
import { isSameUid } from "../graph/address-releases.ts";
import { addressOf, workloadNets } from "../sets/nets.ts";
import { nodeOf } from "./peer-grouper.ts";

/** Maximum number of addresses whose last change is kept for nodes that reconnect. */
const MAX_LOGGED_ADDRESSES = 32_768;
/** How long a node may take to delete the flows of a released address. It must spare those of a new owner. */
const CLEANUP_MS = 10_000;
/** Number of groups of addresses whose holders are hashed separately. */
const BUCKETS = 32;

/** A workload's loss of an address. */
interface Release {
  readonly revision: number;
  /** Unix time at which `take` returned it, or -Infinity if it is assumed from the initial sync. */
  readonly atMs: number;
  /** The workload's node, or "" if it is unknown or there were several. */
  readonly node: string;
}

interface Logged {
  /** A pod revision that is not older than the last change. */
  readonly revision: number;
  readonly release: Release | undefined;
}

/**
 * Records which addresses workloads lose and gain. Every node needs these changes to clean up its flows, even those of
 * workloads outside its scope. Changes are ordered by the datastore revisions of pods, which all replicas share.
 *
 * This class runs in Typha, covers the whole cluster, and keeps a history for nodes that reconnect. `AddressReleases`
 * runs in each agent, and combines these changes with those of the node's own workloads for the dataplane. Neither
 * decides who gets an address that several objects claim: `AddressOwnership` in `@bulrush/convert` has already done so.
 */
export class AddressLog {
  /** The number of workloads that have each /32 or /128 CIDR. */
  readonly #holders = new Map<string, number>();
  /** The CIDRs that changed since the last `take`, each with the workloads that lost it. */
  readonly #pending = new Map<string, { readonly formerHolders: readonly KV[]; readonly revision: number }>();
  readonly #log = new Map<string, Logged>();
  /** The CIDRs that have had a change without a new revision since `#revision` last changed. */
  readonly #undated = new Set<string>();
  readonly #initial: { readonly nets: readonly string[]; readonly revision: number }[] = [];
  /** For each bucket, the sum of a hash of each address with its holder. */
  readonly #digests = new Uint32Array(BUCKETS);
  /** The digests and the newest revision of the initial sync. */
  #listed = { digests: [...this.#digests], revision: 0 };
  /** Changes up to this revision may be missing from the log. */
  #forgotten = 0;
  #revision = 0;
  /** The highest revision that this replica saw before a restore. The datastore uses those up to it a second time. */
  #lostRevision = -Infinity;
  /** The position of a node that has received every change that was taken. */
  position: KindPosition | undefined;
  /** The CIDRs for the next `takeReused`. */
  readonly #reused = new Set<string>();
  /** Whether an address has a new owner before its release was taken. All nodes must hear of it at once. */
  hasHandover = false;

  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  /** Records the change of a workload endpoint. `nowMs` is a Unix time, and is absent during the initial sync. */
  onWorkload(old: KV | undefined, next: KV, nowMs: number | undefined): void {
    const before = workloadNets(endpointOf(old));
    const after = workloadNets(endpointOf(next));
    for (const net of after) this.#count(net, next, 1);
    for (const net of before) this.#count(net, old ?? next, -1);
    // A workload keeps its old revision if it gains or loses a disputed address, or is restored from a backup.
    const ownRevision = maxOf(parseRevision(next.revision));
    const revision = Math.max(ownRevision, this.#revision + 1);
    if (nowMs === undefined) {
      this.#initial.push({ nets: before.concat(after), revision });
      return;
    }
    for (const net of new Set([...before, ...after])) {
      const had = old !== undefined && before.includes(net);
      const has = after.includes(net);
      if (had && has && isSameWorkload(old, next)) continue;
      const candidates = [...(this.#pending.get(net)?.formerHolders ?? [])];
      if (had) candidates.push(old);
      // A workload that has the address again has not released it.
      const formerHolders = has ? candidates.filter((kv) => !isSameWorkload(kv, next)) : candidates;
      this.#pending.set(net, { formerHolders, revision });
      if (ownRevision < revision) this.#undated.add(net);
      const releasedAtMs = this.#log.get(net)?.release?.atMs ?? -Infinity;
      const isCleaningUp = nowMs - releasedAtMs < CLEANUP_MS;
      this.hasHandover ||= formerHolders.length > 0 && this.#holders.has(net);
      if (isCleaningUp && this.#holders.has(net)) this.#reused.add(net);
    }
  }

  /**
   * Logs the workloads of the initial sync. Each may have taken over its addresses at any time up to its revision, and
   * the datastore does not say when.
   */
  finishInitialSync(): void {
    const initial = this.#initial.splice(0).sort((a, b) => a.revision - b.revision);
    this.#listed = { digests: [...this.#digests], revision: initial.at(-1)?.revision ?? 0 };
    this.#forgotten = initial.at(-MAX_LOGGED_ADDRESSES - 1)?.revision ?? 0;
    for (const { nets, revision } of initial.slice(-MAX_LOGGED_ADDRESSES))
      for (const net of nets) this.#put(net, { revision, release: { revision, atMs: -Infinity, node: "" } });
  }

  /** Records that `onWorkload` has received every change up to a pod revision. It is lower only after a restore. */
  advance(revision: number): void {
    if (revision < this.#revision) {
      this.#log.clear();
      this.#forgotten = revision;
      this.#lostRevision = Math.max(this.#lostRevision, this.#revision);
      for (const [net, { formerHolders }] of this.#pending) this.#pending.set(net, { formerHolders, revision });
    }
    if (revision > this.#revision) for (const net of this.#undated) this.#raiseRevision(net, revision);
    // A repeated revision dates nothing, so the undated changes keep waiting for a new one.
    if (revision !== this.#revision) this.#undated.clear();
    this.#revision = revision;
    if (!this.hasPending) this.#updatePosition();
  }

  /** Dates a CIDR's changes after `#revision` at `revision`, so that nodes between the two get them replayed. */
  #raiseRevision(net: string, revision: number): void {
    const raise = <T extends { readonly revision: number }>(change: T): T => {
      const isBetweenRevisions = change.revision > this.#revision && change.revision < revision;
      return isBetweenRevisions ? { ...change, revision } : change;
    };
    const pending = this.#pending.get(net);
    if (pending !== undefined) this.#pending.set(net, raise(pending));
    const logged = this.#log.get(net);
    if (logged !== undefined)
      this.#log.set(net, { ...raise(logged), release: logged.release && raise(logged.release) });
  }

  /** Returns the changes since the last call, and logs them. */
  take(nowMs: number): AddressChange[] {
    const changes = Array.from(this.#pending, ([net, { formerHolders, revision }]) => {
      const [first, second] = new Set(formerHolders.map(({ path }) => nodeOf(path)));
      const node = second === undefined ? first : "";
      const release =
        node === undefined ? this.#log.get(net)?.release : { revision, atMs: nowMs, node: copyString(node) };
      this.#put(net, { revision, release });
      return this.#changeOf(net, node);
    });
    this.#pending.clear();
    this.#reused.clear();
    this.hasHandover = false;
    this.#updatePosition();
    return changes;
  }

  /**
   * Returns the addresses that have got an owner since the last call, soon after their release was taken. A node that
   * is still cleaning up must hear of them at once. The next `take` repeats them.
   */
  takeReused(): AddressChange[] {
    const changes = Array.from(this.#reused, (net) => this.#changeOf(net, undefined));
    this.#reused.clear();
    return changes;
  }

  /**
   * Returns the logged changes after a node's position, one per address, and then ANY_ADDRESS if some may be missing.
   * The position has no revision if it belongs to another history.
   */
  since({ revision: [known], holders }: Pick<KindPosition, "revision" | "holders">): AddressChange[] {
    const listed = this.#listed;
    // If the node's digest of a bucket equals that of the initial sync, the node is current there up to that sync.
    const knownRevisionOf = (bucket: number): number => {
      const matchesInitialSync = holders?.[bucket] === listed.digests[bucket];
      return Math.max(known ?? -1, matchesInitialSync ? listed.revision : -1);
    };
    const oldest = minOf(listed.digests.map((_, bucket) => knownRevisionOf(bucket)));
    const changes: AddressChange[] = [];
    // Every reconnect visits the whole log, and `forEach` allocates nothing per entry.
    this.#log.forEach(({ revision, release }, net) => {
      if (oldest < 0 || revision <= oldest) return;
      const knownRevision = knownRevisionOf(bucketOf(net));
      if (revision <= knownRevision) return;
      const missedRelease = release !== undefined && release.revision > knownRevision;
      changes.push(this.#changeOf(net, missedRelease ? release.node : undefined));
    });
    const isIncomplete = oldest < this.#forgotten || this.#mayHaveMissedRestore(known ?? -1, holders);
    return isIncomplete ? [...changes, { address: ANY_ADDRESS, isOwned: true }] : changes;
  }

  /**
   * Returns whether a node knows other holders than the current ones, at a revision that may belong to the history
   * before a restore. Without a restore, a node that is ahead of this replica has the same pods. Their holders then
   * differ only if the node has missed the move of a disputed address, which calls for the same cleanup.
   */
  #mayHaveMissedRestore(revision: number, holders: KindPosition["holders"]): boolean {
    const mayBeLost = revision > this.#revision || revision <= this.#lostRevision;
    // A node that stopped during a cleanup states no holders.
    const hasHolders = holders?.length === BUCKETS;
    return mayBeLost && hasHolders && !sameValue(holders, [...this.#digests]);
  }

  #count(net: string, workload: KV, change: 1 | -1): void {
    addCount(this.#holders, net, change);
    const workloadHash = hashSuffix(endpointOf(workload)?.uid_hash ?? 0, workload.path, Infinity);
    const hash = hashSuffix(workloadHash, net, Infinity);
    // The hash is linear. Without this step, the sum would stay the same if two workloads exchanged their addresses.
    const mixed = Math.imul(hash ^ (hash >>> 15), hash | 1);
    const bucket = bucketOf(net);
    this.#digests[bucket] = (this.#digests[bucket] ?? 0) + change * mixed;
  }

  #put(net: string, logged: Logged): void {
    if (this.#log.size >= MAX_LOGGED_ADDRESSES && !this.#log.has(net)) {
      const evicted = this.#log.values().next().value;
      this.#forgotten = Math.max(this.#forgotten, evicted?.revision ?? 0);
    }
    putRecent(this.#log, copyString(net), logged, MAX_LOGGED_ADDRESSES);
  }

  #updatePosition(): void {
    const position = { kind: ADDRESS_CHANGES, revision: [this.#revision], holders: [...this.#digests] };
    if (!sameValue(this.position, position)) this.position = position;
  }

  #changeOf(net: string, releasedBy: string | undefined): AddressChange {
    return {
      address: addressOf(net),
      isOwned: this.#holders.has(net),
      ...(releasedBy !== undefined && { releasedBy }),
    };
  }
}

function bucketOf(net: string): number {
  return (hashSuffix(0, net, Infinity) >>> 0) % BUCKETS;
}

function endpointOf(kv: KV | undefined): WorkloadEndpoint | undefined {
  return kv?.value as WorkloadEndpoint | undefined;
}

function isSameWorkload(a: KV, b: KV): boolean {
  return a.path === b.path && isSameUid(endpointOf(a)?.uid_hash, endpointOf(b)?.uid_hash);
}
