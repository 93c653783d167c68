import { type Clock, setOrDelete } from "@bulrush/base";
import { claimsOf } from "@bulrush/calc";
import { formatCidr, parseCidr, siteOf } from "@bulrush/ip";
import { sameValue, type SyncStatus, type Update } from "@bulrush/model";
import type { ClusterListener, ClusterState } from "../cluster-state.ts";
import { type Claim, claimsIn } from "./claims.ts";

/** Beyond this number of unsaved changes, the watch counts as interrupted. */
const MAX_CHANGES = 100_000;
const CHANGES_PER_BATCH = 2000;
/** Nothing waits for a refresh, so it takes only a small part of each batch. */
const REFRESHED_PER_BATCH = 100;
/** A pod that has been starting for longer is stuck, and no flow waits for its address. */
const POD_START_MS = 300_000;
/** A longer pause between ticks means that the process was frozen or the clock stepped. The stream needs time to notice. */
const FROZEN = { afterMs: 10_000, settleMs: 5000 } as const;

/** A claim that the manager saw begin, found to exist, or saw end. */
export interface Change extends Claim {
  readonly event: "began" | "found" | "ended";
  readonly atMs: number;
}

/** The cluster's changes for one transaction. */
export interface WatchBatch {
  readonly changes: readonly Change[];
  /** New pod networks as `networks CIDR`, and as `sites CIDR` the sites that enclose one or a pod's address. */
  readonly ranges: readonly string[];
  /** The claims of a whole snapshot arrive from the batch that starts it to the one that ends it. */
  readonly startsSnapshot: boolean;
  readonly endsSnapshot: boolean;
  /** Set if the database has every change from this time until now. Only then can flows be named. */
  readonly watchedFromMs: number | undefined;
  /** The pods that have yet to report an address. */
  readonly starting: readonly { readonly name: string; readonly node: string; readonly createdMs: number }[];
}

/**
 * Queues the changes of claims for the database. Every interruption, whether of the process, the stream or the
 * database, is repaired in the same way: by a snapshot.
 */
export class ClusterWatch implements ClusterListener {
  readonly #state: ClusterState;
  readonly #clock: Clock;
  readonly #starting = new Map<string, WatchBatch["starting"][number]>();
  readonly #ranges = new Set<string>();
  #sentRanges = 0;
  #changes: Change[] = [];
  /** Undefined while changes may pass unseen. In the future while a frozen stream settles. */
  #fromMs: number | undefined;
  #tickMs: number;
  #snapshot: Iterator<Update> | "due" | undefined;
  /** Set from an interruption until the end of the next snapshot. */
  #isRepairing = false;

  constructor(state: ClusterState, clock: Clock) {
    this.#state = state;
    this.#clock = clock;
    this.#tickMs = clock.nowMs();
    state.subscribe(this);
  }

  /** Whether the next batch has more than the latest few changes. */
  get isBehind(): boolean {
    return this.#changes.length >= CHANGES_PER_BATCH || (this.#isRepairing && this.#isWatching());
  }

  onStatusUpdated(status: SyncStatus): void {
    this.#fromMs = status === "in-sync" ? this.#clock.nowMs() : undefined;
    this.repeat();
  }

  onUpdates(updates: readonly Update[]): void {
    if (!this.#isWatching()) return;
    const atMs = this.#clock.nowMs();
    const latest = new Map<string, Update>();
    for (const update of updates) {
      const before = claimsIn(latest.get(update.path) ?? this.#state.get(update.path), update.finalAddresses);
      const after = this.#observe(update);
      latest.set(update.path, update);
      if (sameValue(before, after)) continue;
      const [had, has] = [new Set(before.map(({ id }) => id)), new Set(after.map(({ id }) => id))];
      for (const claim of before) if (!has.has(claim.id)) this.#changes.push({ ...claim, event: "ended", atMs });
      for (const claim of after) this.#changes.push({ ...claim, event: had.has(claim.id) ? "found" : "began", atMs });
    }
    if (this.#changes.length <= MAX_CHANGES) return;
    this.#changes = [];
    this.onStatusUpdated("in-sync");
  }

  /** Call it every second. */
  tick(): void {
    const nowMs = this.#clock.nowMs();
    if (this.#fromMs !== undefined && Math.abs(nowMs - this.#tickMs) > FROZEN.afterMs) {
      this.#fromMs = nowMs + FROZEN.settleMs;
      this.repeat();
    }
    this.#tickMs = nowMs;
  }

  /** Starts another snapshot after an interruption. `unsaved` are the changes of a batch that failed. */
  repeat(unsaved: readonly Change[] = []): void {
    this.#changes = [...unsaved.filter(({ event }) => event !== "found"), ...this.#changes];
    [this.#snapshot, this.#isRepairing] = ["due", true];
  }

  /** Starts a slow snapshot, during which flows can still be named. */
  refresh(): void {
    this.#snapshot ??= "due";
  }

  take(): WatchBatch {
    const [isWatching, atMs] = [this.#isWatching(), this.#clock.nowMs()];
    const changes = this.#changes.splice(0, CHANGES_PER_BATCH);
    const startsSnapshot = isWatching && this.#snapshot === "due";
    if (startsSnapshot) {
      [this.#snapshot, this.#sentRanges] = [this.#state.values()[Symbol.iterator](), 0];
      if (this.#isRepairing) this.#starting.clear();
    }
    let endsSnapshot = false;
    const limit = Math.min(CHANGES_PER_BATCH, this.#isRepairing ? Infinity : changes.length + REFRESHED_PER_BATCH);
    // The iterator gives the current values, so it runs only when no older change is queued.
    while (isWatching && typeof this.#snapshot === "object" && changes.length < limit) {
      const next = this.#snapshot.next();
      if (next.done) [this.#snapshot, this.#isRepairing, endsSnapshot] = [undefined, false, true];
      else for (const claim of this.#observe(next.value)) changes.push({ ...claim, event: "found", atMs });
    }
    const ranges = this.#sentRanges < this.#ranges.size ? [...this.#ranges].slice(this.#sentRanges) : [];
    this.#sentRanges = this.#ranges.size;
    const isCurrent = isWatching && !this.#isRepairing && this.#changes.length === 0;
    for (const [path, pod] of this.#starting) if (pod.createdMs < atMs - POD_START_MS) this.#starting.delete(path);
    const [watchedFromMs, starting] = [isCurrent ? this.#fromMs : undefined, [...this.#starting.values()]];
    return { changes, ranges, startsSnapshot, endsSnapshot, watchedFromMs, starting };
  }

  #isWatching(): boolean {
    this.tick();
    return this.#fromMs !== undefined && this.#fromMs <= this.#tickMs;
  }

  /** Returns the claims of an object's current value, and notes its networks and whether it is a starting pod. */
  #observe(update: Update): Claim[] {
    const { key, path, value, createdAtMs: createdMs = this.#tickMs } = update;
    const claims = claimsIn(update);
    const [own] = claims;
    const isPod = own?.holder.kind === "pod";
    const starting = isPod && claims.length === 1 ? { name: own.holder.name, node: own.node, createdMs } : undefined;
    setOrDelete(this.#starting, path, starting);
    const networks = claimsOf(key, value)?.podNetworks ?? [];
    for (const network of networks) this.#ranges.add(`networks ${network}`);
    const texts = isPod ? claims.slice(1).map(({ claim }) => claim) : networks;
    for (const cidr of texts.flatMap((text) => parseCidr(text) ?? []))
      this.#ranges.add(`sites ${formatCidr(siteOf(cidr))}`);
    return claims;
  }
}
