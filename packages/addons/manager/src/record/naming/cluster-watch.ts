import { type Clock, setOrDelete } from "@bulrush/base";
import { claimsOf } from "@bulrush/calc";
import { formatCidr, parseCidr, siteOf } from "@bulrush/ip";
import { sameValue, type SyncStatus, type Update } from "@bulrush/model";
import type { ClusterListener, ClusterState } from "../../cluster-state.ts";
import type { ChangeRow } from "../storage/schema.ts";
import { describeChange } from "./change-log.ts";
import { type NamingClaim, claimsIn } from "./claims.ts";

/** Beyond this number of unsaved events, the watch counts as interrupted. */
const MAX_EVENTS = 100_000;
const EVENTS_PER_BATCH = 2000;
/** Nothing waits for a refresh, so it takes only a small part of each batch. */
const REFRESHED_PER_BATCH = 100;
/** Changes of policies and namespace labels that are logged in one batch. Further changes are not logged. */
const MAX_CHANGES = 5000;
/** A pod that has been starting for longer is stuck, and no flow waits for its address. */
const POD_START_MS = 300_000;
/** A longer pause between ticks means that the process was frozen or the clock stepped. The stream needs time to notice. */
const FROZEN = { afterMs: 10_000, settleMs: 5000 } as const;

/** A claim that the manager saw begin, change or end, or that a snapshot found. */
export interface ClaimEvent extends NamingClaim {
  readonly event: "began" | "changed" | "ended" | "found";
  readonly atMs: number;
}

/** A pod that has yet to report an address. */
export interface StartingPod {
  readonly name: string;
  readonly node: string;
  readonly createdMs: number;
}

/** A pod network, or a site: the wider network that encloses a pod network or a pod's address. */
export interface PodRange {
  readonly kind: "networks" | "sites";
  readonly cidr: string;
}

/** The cluster's events since the previous transaction. */
export interface WatchBatch {
  readonly events: readonly ClaimEvent[];
  readonly changes: readonly ChangeRow[];
  readonly newRanges: readonly PodRange[];
  /** The claims of a whole snapshot arrive from the batch that starts it to the one that ends it. */
  readonly startsSnapshot: boolean;
  readonly endsSnapshot: boolean;
  /** Set if the database has every event from this time until now. Only then can flows be named. */
  readonly watchedFromMs: number | undefined;
  readonly starting: readonly StartingPod[];
}

/**
 * Queues the cluster's events for the database. Every interruption, whether of the process, the stream or the
 * database, is repaired in the same way: by a snapshot.
 */
export class ClusterWatch implements ClusterListener {
  readonly #state: ClusterState;
  readonly #clock: Clock;
  /** By key path. */
  readonly #starting = new Map<string, StartingPod>();
  readonly #ranges = new Map<string, PodRange>();
  #sentRanges = 0;
  #events: ClaimEvent[] = [];
  #changes: ChangeRow[] = [];
  /** Undefined while events may pass unseen. In the future while a frozen stream settles. */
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

  /** Whether the next batch has more than the latest few events. */
  get isBehind(): boolean {
    return this.#events.length >= EVENTS_PER_BATCH || (this.#isRepairing && this.#isWatching());
  }

  onStatusUpdated(status: SyncStatus): void {
    this.#fromMs = status === "in-sync" ? this.#clock.nowMs() : undefined;
    this.repair();
  }

  onUpdates(updates: readonly Update[]): void {
    if (!this.#isWatching()) return;
    const atMs = this.#clock.nowMs();
    // The state still has the values from before this call, in which a key can occur twice.
    const latest = new Map<string, Update>();
    for (const update of updates) {
      const previous = latest.get(update.path) ?? this.#state.get(update.path);
      latest.set(update.path, update);
      const change = describeChange(previous, update, atMs);
      if (change !== undefined && this.#changes.length < MAX_CHANGES) this.#changes.push(change);
      this.#queueEvents(claimsIn(previous, update.finalAddresses), this.#observe(update), atMs);
    }
    if (this.#events.length <= MAX_EVENTS) return;
    this.#events = [];
    this.onStatusUpdated("in-sync");
  }

  /** Call it every second. */
  tick(): void {
    const nowMs = this.#clock.nowMs();
    if (this.#fromMs !== undefined && Math.abs(nowMs - this.#tickMs) > FROZEN.afterMs) {
      this.#fromMs = nowMs + FROZEN.settleMs;
      this.repair();
    }
    this.#tickMs = nowMs;
  }

  /** Starts another snapshot after an interruption. `unsaved` is a batch whose transaction failed. */
  repair(unsaved?: WatchBatch): void {
    if (unsaved !== undefined) {
      const observed = unsaved.events.filter(({ event }) => event !== "found");
      this.#events = [...observed, ...this.#events];
      this.#changes = [...unsaved.changes, ...this.#changes].slice(-MAX_CHANGES);
    }
    this.#snapshot = "due";
    this.#isRepairing = true;
  }

  /** Starts a slow snapshot, during which flows can still be named. */
  refresh(): void {
    this.#snapshot ??= "due";
  }

  /** Removes and returns the next batch. */
  take(): WatchBatch {
    const isWatching = this.#isWatching();
    const nowMs = this.#clock.nowMs();
    const events = this.#events.splice(0, EVENTS_PER_BATCH);
    const startsSnapshot = isWatching && this.#snapshot === "due";
    if (startsSnapshot) {
      this.#snapshot = this.#state.values()[Symbol.iterator]();
      this.#sentRanges = 0;
      if (this.#isRepairing) this.#starting.clear();
    }
    const endsSnapshot = isWatching && this.#continueSnapshot(events, nowMs);
    const newRanges = this.#sentRanges < this.#ranges.size ? [...this.#ranges.values()].slice(this.#sentRanges) : [];
    this.#sentRanges = this.#ranges.size;
    for (const [path, pod] of this.#starting) if (pod.createdMs < nowMs - POD_START_MS) this.#starting.delete(path);
    const isCurrent = isWatching && !this.#isRepairing && this.#events.length === 0;
    return {
      events,
      changes: this.#changes.splice(0),
      newRanges,
      startsSnapshot,
      endsSnapshot,
      watchedFromMs: isCurrent ? this.#fromMs : undefined,
      starting: [...this.#starting.values()],
    };
  }

  #queueEvents(before: readonly NamingClaim[], after: readonly NamingClaim[], atMs: number): void {
    if (sameValue(before, after)) return;
    const oldIds = new Set(before.map(({ id }) => id));
    const newIds = new Set(after.map(({ id }) => id));
    for (const claim of before) if (!newIds.has(claim.id)) this.#events.push({ ...claim, event: "ended", atMs });
    for (const claim of after) this.#events.push({ ...claim, event: oldIds.has(claim.id) ? "changed" : "began", atMs });
  }

  /** Fills up a batch with the snapshot's claims. Returns true if that ends the snapshot. */
  #continueSnapshot(events: ClaimEvent[], atMs: number): boolean {
    if (typeof this.#snapshot !== "object") return false;
    const wanted = this.#isRepairing ? EVENTS_PER_BATCH : events.length + REFRESHED_PER_BATCH;
    // The iterator gives the current values, so it must not overtake queued events. Those leave no room in the batch.
    while (events.length < Math.min(wanted, EVENTS_PER_BATCH)) {
      const next = this.#snapshot.next();
      if (next.done) {
        this.#snapshot = undefined;
        this.#isRepairing = false;
        return true;
      }
      for (const claim of this.#observe(next.value)) events.push({ ...claim, event: "found", atMs });
    }
    return false;
  }

  #isWatching(): boolean {
    this.tick();
    return this.#fromMs !== undefined && this.#fromMs <= this.#tickMs;
  }

  /** Returns the claims of an object's current value, and notes its networks and whether it is a starting pod. */
  #observe(update: Update): NamingClaim[] {
    const { key, path, value, createdAtMs: createdMs = this.#tickMs } = update;
    const claims = claimsIn(update);
    const pod = claims[0]?.kind === "pod" ? claims[0] : undefined;
    const podAddresses = pod === undefined ? [] : claims.flatMap(({ address }) => address ?? []);
    const isStarting = pod !== undefined && podAddresses.length === 0;
    setOrDelete(this.#starting, path, isStarting ? { name: pod.name, node: pod.node, createdMs } : undefined);
    const networks = claimsOf(key, value)?.podNetworks ?? [];
    for (const network of networks) this.#addRange("networks", network);
    for (const text of [...networks, ...podAddresses]) {
      const cidr = parseCidr(text);
      if (cidr !== undefined) this.#addRange("sites", formatCidr(siteOf(cidr)));
    }
    return claims;
  }

  #addRange(kind: PodRange["kind"], cidr: string): void {
    this.#ranges.set(`${kind} ${cidr}`, { kind, cidr });
  }
}
