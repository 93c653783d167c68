import { addCount, copyString, putRecent } from "@bulrush/base";
import type { Update, WorkloadEndpoint } from "@bulrush/model";
import { type AddressChange, ANY_ADDRESS, type KV } from "@bulrush/proto";
import { isSameUid } from "../graph/address-releases.ts";
import { addressOf, workloadNets } from "../sets/nets.ts";
import { nodeOf } from "./peer-grouper.ts";

/** Maximum number of addresses whose last change is kept for nodes that reconnect. */
const MAX_LOGGED_ADDRESSES = 32_768;
/** How long a node may take to delete the flows of a released address. It must spare those of a new owner. */
const CLEANUP_MS = 10_000;
/** The assumed longest time from the creation of a pod until it has an address. */
const POD_START_MS = 300_000;
/** For how long before Typha's start the addresses of new pods are logged. */
const ASSUMED_HISTORY_MS = 3_600_000;

interface Logged {
  readonly atMs: number;
  readonly release: { readonly atMs: number; readonly node: string } | undefined;
}

/**
 * Records which addresses workloads lose and gain. Every node needs these changes to clean up its flows, even those of
 * workloads outside its scope. Times are Unix milliseconds.
 */
export class AddressLog {
  /** The number of workloads that have each /32 or /128 CIDR. */
  readonly #holders = new Map<string, number>();
  /** The CIDRs that changed since the last `take`, each with the workloads that lost it. */
  readonly #pending = new Map<string, readonly KV[]>();
  readonly #log = new Map<string, Logged>();
  /** Changes up to this time may be missing from the log. */
  #forgottenMs = -Infinity;
  readonly #reused = new Set<string>();
  /** Whether an address has a new owner before its release was taken. All nodes must hear of it at once. */
  hasHandover = false;

  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  /** Records the change of a workload endpoint. Without `nowMs`, as during the initial sync, it only counts the holders. */
  onWorkload(old: KV | undefined, next: KV, nowMs: number | undefined): void {
    const [before, after] = [workloadNets(endpointOf(old)), workloadNets(endpointOf(next))];
    for (const net of after) addCount(this.#holders, net, 1);
    for (const net of before) addCount(this.#holders, net, -1);
    if (nowMs === undefined) return;
    for (const net of new Set([...before, ...after])) {
      const had = old !== undefined && before.includes(net);
      const has = after.includes(net);
      if (had && has && isSameWorkload(old, next)) continue;
      const losers = [...(this.#pending.get(net) ?? []), ...(had ? [old] : [])].filter(
        (kv) => !(has && isSameWorkload(kv, next)),
      );
      this.#pending.set(net, losers);
      const isCleaningUp = nowMs - (this.#log.get(net)?.release?.atMs ?? -Infinity) < CLEANUP_MS;
      this.hasHandover ||= losers.length > 0 && this.#holders.has(net);
      if (isCleaningUp && this.#holders.has(net)) this.#reused.add(net);
    }
  }

  /**
   * Records that a workload of the initial sync may have taken over its addresses when it was created, and may have got
   * them somewhat later.
   */
  assumeHandover({ value }: Update, createdAtMs: number, nowMs: number): void {
    if (this.#log.size >= MAX_LOGGED_ADDRESSES || createdAtMs <= nowMs - ASSUMED_HISTORY_MS)
      return this.#forget(Math.min(nowMs, createdAtMs + POD_START_MS));
    for (const net of workloadNets(value as WorkloadEndpoint | undefined))
      this.#log.set(net, {
        atMs: Math.min(nowMs, createdAtMs + POD_START_MS),
        release: { atMs: createdAtMs, node: "" },
      });
  }

  /** Returns the changes since the last call, and logs them. */
  take(nowMs: number): AddressChange[] {
    const changes = Array.from(this.#pending, ([net, losers]) => {
      const [first, second] = new Set(losers.map(({ path }) => nodeOf(path)));
      const node = second === undefined ? first : "";
      const release = node === undefined ? this.#log.get(net)?.release : { atMs: nowMs, node: copyString(node) };
      if (this.#log.size >= MAX_LOGGED_ADDRESSES && !this.#log.has(net))
        this.#forget(this.#log.values().next().value?.atMs ?? 0);
      putRecent(this.#log, copyString(net), { atMs: nowMs, release }, MAX_LOGGED_ADDRESSES);
      return this.#changeOf(net, node);
    });
    this.#pending.clear();
    this.#reused.clear();
    this.hasHandover = false;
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

  /** Returns the logged changes from `sinceMs` on, one per address, and then ANY_ADDRESS if some may be missing. */
  since(sinceMs: number): AddressChange[] {
    const changes: AddressChange[] = [];
    for (const [net, { atMs, release }] of this.#log)
      if (atMs >= sinceMs)
        changes.push(this.#changeOf(net, release && release.atMs >= sinceMs ? release.node : undefined));
    if (sinceMs <= this.#forgottenMs) changes.push({ address: ANY_ADDRESS, isOwned: true });
    return changes;
  }

  #forget(atMs: number): void {
    this.#forgottenMs = Math.max(this.#forgottenMs, atMs);
  }

  #changeOf(net: string, releasedBy: string | undefined): AddressChange {
    return {
      address: addressOf(net),
      isOwned: this.#holders.has(net),
      ...(releasedBy !== undefined && { releasedBy }),
    };
  }
}

function endpointOf(kv: KV | undefined): WorkloadEndpoint | undefined {
  return kv?.value as WorkloadEndpoint | undefined;
}

function isSameWorkload(a: KV, b: KV): boolean {
  return a.path === b.path && isSameUid(endpointOf(a)?.uid_hash, endpointOf(b)?.uid_hash);
}
