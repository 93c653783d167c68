import { type Clock, messageOf, sleep } from "@bulrush/base";
import { type DatastoreKind, KIND_BY_KEY, type SyncStatus } from "@bulrush/model";
import type { DatastoreDriver, ListPage, ListRequest, WatchEvent, WatchStream } from "../api/driver.ts";
import { datastoreCodeOf, DatastoreError, type DatastoreErrorCode } from "../api/errors.ts";
import type { DatastoreLogger } from "../api/logger.ts";
import type { FairQueue } from "./fair-queue.ts";
import { KindHealth } from "./kind-health.ts";
import type { KindOutput } from "./kind-output.ts";
import { KindProgress } from "./kind-progress.ts";
import { KindQueue } from "./kind-queue.ts";
import { RestoreDetector } from "./restore-detector.ts";
import {
  CONNECTION_TIMEOUT_MS,
  LIST_RETRY_INTERVAL_MS,
  MAX_ERRORS_PER_REVISION,
  MIN_RESYNC_INTERVAL_MS,
  MISSING_API_RETRY_MS,
  SHORT_WATCH_MS,
  SHORT_WATCHES,
  WATCH_POLL_INTERVAL_MS,
} from "./timing.ts";
import type { WatchLoop, WatchPosition } from "./watch-loop.ts";
import { WatchTrust } from "./watch-trust.ts";

interface WatcherCacheOptions {
  readonly kind: DatastoreKind;
  /** Restricts the watch to the item with this name. */
  readonly name: string | undefined;
  /** If true and listing the kind is forbidden, the kind keeps its last items and counts as in sync. */
  readonly isDispensable: boolean;
  readonly driver: DatastoreDriver;
  readonly queue: FairQueue;
  /** The caches of all kinds of the driver, including this one. */
  readonly peers: readonly WatcherCache[];
  readonly clock: Clock;
  readonly logger: DatastoreLogger | undefined;
}

/** A state of the list/watch loop whose next request is a full list. */
interface ListState {
  readonly type: "list" | "verify" | "retry" | "poll" | "api-missing";
}

/** The watcher cache state in which its next datastore request is a watch from `revision`. */
interface WatchState {
  readonly type: "watch";
  readonly revision: string;
  /** The number of watches that failed at this revision. */
  readonly errors: number;
  /** The number of watches that closed immediately at this revision, without an event or an error. */
  readonly shortWatches: number;
}

type State = ListState | WatchState;

const RELIST: State = { type: "list" };
const VERIFY: State = { type: "verify" };

/** Errors after which the next response may come from a restored or rebuilt datastore. */
const DISCONTINUITIES: ReadonlySet<DatastoreErrorCode> = new Set([
  "DATASTORE_CONNECTION_REFUSED",
  "DATASTORE_TIMEOUT",
  "DATASTORE_UNAUTHORIZED",
  "DATASTORE_REVISION_TOO_LARGE",
]);
/**
 * Error codes that mean the datastore is unavailable. Despite these errors, a resource kind counts as in sync until the
 * connection timeout expires.
 */
const OUTAGES: ReadonlySet<DatastoreErrorCode> = new Set([
  "DATASTORE_CONNECTION_REFUSED",
  "DATASTORE_TIMEOUT",
  "DATASTORE_TOO_MANY_REQUESTS",
]);

const DELAY_MS: Readonly<Partial<Record<State["type"], number>>> = {
  retry: LIST_RETRY_INTERVAL_MS,
  poll: WATCH_POLL_INTERVAL_MS,
  "api-missing": MISSING_API_RETRY_MS,
};

function watchFrom(revision: string): WatchState {
  return { type: "watch", revision, errors: 0, shortWatches: 0 };
}

/**
 * Lists and watches one kind, and passes its items and sync status to one output for each syncer that needs the kind.
 * It reads from the datastore at the pace of the fastest output.
 *
 * | State | Entered when | Action |
 * |---|---|---|
 * | list | At startup, or a watch expired or keeps failing | List |
 * | verify | The connection was lost, the watch is stale, or the server's revision decreased | List, staying in sync |
 * | retry | A list failed | List after 1 s |
 * | poll | The kind cannot be watched, or is dispensable and forbidden | List after 5 s, staying in sync |
 * | api-missing | The server does not have the kind | List once a probe finds it or after 30 min, staying in sync |
 * | watch | A list succeeded, or a watch ended and can resume | Watch |
 *
 * A watch never resumes across a lost connection. A restored datastore has the same identity and may already have
 * passed the watch's revision, so only a list can reveal the restore. {@link WatchTrust} says when one is due,
 * and {@link RestoreDetector} finds the restores that leave the connection intact.
 *
 * Invariants:
 * - Keys that a list did not include are deleted only after a complete list.
 * - Watch events may be throttled in the queue, which outlives the watch. None is throttled during a list, which is the only time
 *   that the status changes.
 */
export class WatcherCache {
  readonly kind: DatastoreKind;
  readonly health: KindHealth;
  readonly progress: KindProgress;
  readonly restores: RestoreDetector;
  readonly #options: WatcherCacheOptions;
  readonly #outputs = new Set<KindOutput>();
  readonly #queue: KindQueue;
  readonly #trust = new WatchTrust();
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;
  /** Ends the wait for an output that is not blocked. */
  #wake: (() => void) | undefined;
  #state: State = RELIST;
  #isRelistDue = false;
  /** Cancels the request for a watch that has not been established. */
  #opening: AbortController | undefined;
  /** The open watch. */
  #stream: WatchStream | undefined;
  /** Ends the current delay between requests. */
  #delay: AbortController | undefined;
  #status: SyncStatus = "wait-for-ready";
  /** Monotonic time of the last list or watch response. */
  #lastResponseMs: number | undefined;
  #isConnected = false;
  /**
   * The number of immediately closed watches that triggers a relist. Doubles after each relist and resets on an event.
   */
  #shortWatchLimit: number = SHORT_WATCHES.initial;

  constructor(options: WatcherCacheOptions) {
    const { kind, clock, logger } = options;
    this.kind = kind;
    this.health = new KindHealth(kind, clock, logger);
    this.#options = options;
    this.progress = new KindProgress({
      kind,
      count: () => this.#outputs.values().next().value?.items ?? 0,
      throttled: () => options.queue.backlogs().flatMap((backlog) => (backlog.kind === kind ? backlog.revision : [])),
    });
    const peers = (): RestoreDetector[] => options.peers.map(({ restores }) => restores);
    const loop = this.#watchLoop();
    this.restores = new RestoreDetector({ ...options, loop, trust: this.#trust, peers, signal: this.#abort.signal });
    // Returns the highest cost among the outputs. Each has its own clients, so their costs do not add up.
    const applyToOutputs = (revision: string, apply: (output: KindOutput) => number): number => {
      this.progress.onApplied(revision);
      return this.#outputs.values().reduce((cost, output) => Math.max(cost, apply(output)), 0);
    };
    this.#queue = new KindQueue(kind, options.queue, {
      set: (item, revision) => applyToOutputs(revision, (output) => output.set(item)),
      delete: (key, revision) => applyToOutputs(revision, (output) => output.delete(key, revision)),
      supersede: (key) => this.#outputs.forEach((output) => output.supersede(key)),
      flush: () => this.#outputs.forEach((output) => output.flush(this.#status)),
    });
  }

  get status(): SyncStatus {
    return this.#status;
  }

  get isWatching(): boolean {
    return this.#stream !== undefined;
  }

  /** The milliseconds since the last list or watch response, or undefined before the first. */
  get ageMs(): number | undefined {
    return this.#lastResponseMs === undefined ? undefined : this.#options.clock.monotonicMs() - this.#lastResponseMs;
  }

  get hasOutputs(): boolean {
    return this.#outputs.size > 0;
  }

  /** Adds an output. Call before `start`. */
  attach(output: KindOutput): void {
    this.#outputs.add(output);
  }

  /** Removes an output. Removing the last one stops listing and watching, and resolves when they have ended. */
  async detach(output: KindOutput): Promise<void> {
    this.#outputs.delete(output);
    if (this.hasOutputs) return;
    this.#abort.abort(new Error("Stopped"));
    this.#delay?.abort();
    this.resume();
    await this.#running;
    this.#queue.clear();
  }

  /** Starts listing and watching. Idempotent. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Continues to read from the datastore. Call when an output stops being blocked. */
  resume(): void {
    this.#wake?.();
  }

  /** Lists again and emits every item, without leaving the in-sync status. */
  relist(): void {
    this.#isRelistDue = true;
    this.#stream?.close();
  }

  #watchLoop(): WatchLoop {
    return {
      position: () => this.#position(),
      endWatch: () => {
        this.#opening?.abort(new Error("Listing again"));
        this.#stream?.close();
      },
      onProbed: (outcome) => {
        if (outcome === "responded") this.#onResponse();
        else if (this.#state.type === "api-missing") this.#delay?.abort();
      },
    };
  }

  #position(): WatchPosition {
    const revision = this.progress.read;
    if (this.#state.type !== "watch") return { phase: "listing", revision, silentSinceMs: undefined };
    const phase = this.isWatching ? "watching" : "opening";
    const isReading = this.#outputs.values().some(({ isBlocked }) => !isBlocked);
    return { phase, revision, silentSinceMs: isReading ? (this.#lastResponseMs ?? 0) : undefined };
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#abort;
    this.restores.keepProbing().catch(() => {});
    try {
      while (!signal.aborted) {
        const notBeforeMs = clock.monotonicMs() + MIN_RESYNC_INTERVAL_MS;
        if (this.#state.type !== "watch") this.#state = await this.#list(this.#state);
        if (this.#state.type === "watch") this.#state = await this.#watch(this.#state);
        const delayMs = DELAY_MS[this.#state.type] ?? notBeforeMs - clock.monotonicMs();
        if (delayMs <= 0 || signal.aborted) continue;
        this.#delay = new AbortController();
        await sleep(clock, delayMs, this.#delay.signal).catch(() => {});
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #list(state: ListState): Promise<State> {
    // The list would deliver the same changes, but it may fail.
    for (const { deliver } of this.#queue.drain()) {
      deliver();
      await this.#flush();
    }
    if (state.type === "list" || state.type === "retry")
      await this.#setStatus(this.#isConnected ? "resync" : "wait-for-ready");
    let lastPage: ListPage | undefined;
    let itemCount = 0;
    // If another kind is being watched, the credentials are valid, so a refusal concerns only this kind.
    const mayGoWithout = this.#options.isDispensable && this.#options.peers.some(({ isWatching }) => isWatching);
    this.progress.onListRequested();
    try {
      for await (const page of this.#options.driver.list(this.#request(this.#abort.signal))) {
        if (lastPage === undefined) await this.#startResync();
        lastPage = page;
        itemCount += page.items.length;
        this.#onResponse();
        await this.#sendItems(page);
      }
    } catch (error) {
      if (this.#abort.signal.aborted) return state;
      if (mayGoWithout && datastoreCodeOf(error) === "DATASTORE_UNAUTHORIZED") return this.#onListForbidden(error);
      return this.#onListError(state, error, lastPage !== undefined);
    }
    this.#onResponse();
    if (lastPage === undefined) await this.#startResync();
    const { revision = "", missing } = lastPage ?? {};
    const isWatchable = revision !== "" && revision !== "0";
    if (!isWatchable && itemCount > 0) {
      this.health.fail("The list response has no revision", "DATASTORE_MALFORMED");
      return { type: "retry" };
    }
    await this.#finishResync(state, revision, missing);
    return isWatchable ? watchFrom(revision) : { type: "poll" };
  }

  /** Keeps the items of a dispensable kind that may not be listed, and lets the other kinds be in sync. */
  async #onListForbidden(error: unknown): Promise<State> {
    this.#onResponse();
    this.#trust.onListed();
    this.health.isStale = false;
    this.health.fail(`Cannot list: ${messageOf(error)}`, "DATASTORE_UNAUTHORIZED");
    await this.#setStatus("in-sync");
    return { type: "poll" };
  }

  async #onListError(state: ListState, error: unknown, hadPages: boolean): Promise<State> {
    const code = datastoreCodeOf(error);
    // "Not found" means that the server lacks this resource kind, so all keys of the kind are deleted. If the list had
    // already returned pages, treat it as an ordinary error instead.
    if (code === "DATASTORE_NOT_FOUND" && !hadPages) {
      this.#onResponse();
      await this.#startResync();
      await this.#finishResync(state, "", `Resource kind is not available: ${messageOf(error)}`);
      return { type: "api-missing" };
    }
    if (code === "DATASTORE_EXPIRED") this.#onResponse();
    const isConnected = this.#checkConnection();
    this.health.fail(`Cannot list: ${messageOf(error)}`, code);
    if (DISCONTINUITIES.has(code)) this.#trust.onDisconnected();
    return state.type === "verify" && OUTAGES.has(code) && isConnected ? state : { type: "retry" };
  }

  async #startResync(): Promise<void> {
    this.progress.onListStarted();
    if (this.#status === "wait-for-ready") await this.#setStatus("resync");
    for (const output of this.#outputs) output.startResync(this.#trust.needsList);
  }

  /**
   * Completes a list by deleting the keys that it did not contain and reporting in-sync.
   *
   * @param missing An explanation, set if the list is empty because the server does not serve the resource kind.
   */
  async #finishResync(state: ListState, revision: string, missing: string | undefined): Promise<void> {
    this.#trust.onListed();
    let hasDeletedKeys = false;
    for (const output of this.#outputs) {
      const hasDeleted = output.finishResync(revision);
      hasDeletedKeys ||= hasDeleted;
    }
    const hasChanged = this.progress.onListFinished(missing === undefined ? revision : undefined);
    if (this.#trust.judgeWatch(hasChanged || hasDeletedKeys))
      this.#onWatchError(new DatastoreError("the watch has missed changes", { code: "DATASTORE_TIMEOUT" }));
    // A kind that cannot be watched has no stale watch.
    if (revision === "") this.health.isStale = false;
    await this.#flush();
    if (missing === undefined) this.health.recover();
    else if ((KIND_BY_KEY[this.kind].optional || this.#options.isDispensable) && !hasDeletedKeys) {
      // A missing optional resource kind is healthy, unless its API disappeared while objects of that kind existed.
      if (state.type === "list" || state.type === "retry")
        this.#options.logger?.info("Optional API is not installed", { kind: this.kind });
      this.health.recover();
    } else this.health.fail(missing, "DATASTORE_NOT_FOUND");
    await this.#setStatus("in-sync");
  }

  async #watch(state: WatchState): Promise<State> {
    const { signal } = this.#abort;
    if (this.#trust.isCheckingWatch) return VERIFY;
    const opening = new AbortController();
    this.#opening = opening;
    const request = this.#request(AbortSignal.any([signal, opening.signal]));
    let stream: WatchStream;
    try {
      stream = await this.#options.driver.watch({ ...request, revision: state.revision });
    } catch (error) {
      if (signal.aborted) return state;
      return opening.signal.aborted ? VERIFY : this.#onWatchRefused(state, error);
    } finally {
      this.#opening = undefined;
    }
    try {
      if (signal.aborted) return state;
      if (this.#isRelistDue) this.#trust.requireList();
      this.#isRelistDue = false;
      if (this.#trust.needsList) return VERIFY;
      this.#stream = stream;
      const next = await this.#readStream(state, stream);
      if (stream.wasDisconnected?.()) this.#trust.onDisconnected();
      return this.#trust.needsList && next.type === "watch" ? VERIFY : next;
    } finally {
      this.#stream = undefined;
      stream.close();
    }
  }

  #onWatchRefused(state: WatchState, error: unknown): State {
    const code = datastoreCodeOf(error);
    if (code === "DATASTORE_NOT_SUPPORTED" || code === "DATASTORE_NOT_FOUND") {
      this.health.onWatchWorks();
      return { type: "poll" };
    }
    this.#onWatchError(error);
    if (DISCONTINUITIES.has(code)) this.#trust.onDisconnected();
    // While watches hang, only lists keep the kind up to date.
    if (code === "DATASTORE_TIMEOUT") return VERIFY;
    if (code === "DATASTORE_EXPIRED" || code === "DATASTORE_REVISION_TOO_LARGE") return RELIST;
    if (code === "DATASTORE_CONNECTION_REFUSED" || code === "DATASTORE_TOO_MANY_REQUESTS")
      return this.#checkConnection() ? state : RELIST;
    const errors = state.errors + 1;
    return errors < MAX_ERRORS_PER_REVISION ? { ...state, errors } : RELIST;
  }

  async #readStream(initial: WatchState, stream: WatchStream): Promise<State> {
    const { clock } = this.#options;
    const { signal } = this.#abort;
    const startMs = clock.monotonicMs();
    this.#onResponse();
    this.health.onWatchOpened();
    let state = initial;
    try {
      for (let events = await stream.next(); events !== undefined; events = await stream.next()) {
        if (events.some(isFromServer)) this.#onResponse();
        if (this.kind === "Tier" && events.some(({ type }) => type === "deleted")) this.#deliverThrottledPolicies();
        try {
          for (const event of events) {
            const revision = this.#applyEvent(event);
            if (revision === undefined) return RELIST;
            state = watchFrom(revision);
            this.#shortWatchLimit = SHORT_WATCHES.initial;
            this.health.onWatchWorks();
          }
        } finally {
          // Flush even if an event in this batch ended the watch, because the outputs have recorded the earlier events.
          await this.#flush();
        }
      }
    } catch (error) {
      return signal.aborted ? state : this.#onStreamError(state, error);
    }
    if (!this.#trust.needsList && !stream.wasDisconnected?.()) this.health.onWatchWorks();
    const isShort = state === initial && !signal.aborted && clock.monotonicMs() - startMs < SHORT_WATCH_MS;
    return isShort ? this.#onShortWatch(state) : state;
  }

  /** A policy without its tier denies by default, so a Tier's deletion must not overtake those of its policies. */
  #deliverThrottledPolicies(): void {
    for (const peer of this.#options.peers.filter(({ kind }) => kind.endsWith("NetworkPolicy")))
      for (const { deliver } of peer.#queue.drain()) deliver();
  }

  /** Passes a watch event to the queue. Returns the revision to resume from, or undefined if a relist is needed. */
  #applyEvent(event: WatchEvent): string | undefined {
    switch (event.type) {
      case "added":
      case "modified": {
        const revision = event.revision ?? event.item.revision;
        this.progress.onEvent("written", revision);
        this.#queue.set(event, revision);
        return revision;
      }
      case "deleted":
        if (event.item === undefined) {
          this.health.fail("Received a delete event that does not identify the object", "DATASTORE_MALFORMED");
          return undefined;
        }
        this.progress.onEvent("deleted", event.revision);
        this.#queue.delete(event.item, event.revision);
        return event.revision;
      case "bookmark":
        this.progress.onEvent("bookmark", event.revision);
        return event.revision;
      case "error":
        throw event.error;
    }
  }

  #onStreamError(state: WatchState, error: unknown): State {
    const code = datastoreCodeOf(error);
    this.#onWatchError(error);
    if (code === "DATASTORE_TIMEOUT") this.health.timeouts++;
    if (code === "DATASTORE_REVISION_TOO_LARGE") this.#trust.requireList();
    const errors = state.errors + 1;
    return code === "DATASTORE_EXPIRED" || errors >= MAX_ERRORS_PER_REVISION ? RELIST : { ...state, errors };
  }

  #onWatchError(error: unknown): void {
    const code = datastoreCodeOf(error);
    this.health.isStale ||= code === "DATASTORE_TIMEOUT";
    this.health.fail(`Cannot watch: ${messageOf(error)}`, code);
  }

  /**
   * Handles a watch that closed immediately, and relists if that keeps happening. Some datastore servers close every
   * watch that starts at an old revision, without reporting an error.
   */
  #onShortWatch(state: WatchState): State {
    const watches = state.shortWatches + 1;
    if (watches < this.#shortWatchLimit) return { ...state, shortWatches: watches };
    this.#options.logger?.warn("Watches keep closing immediately; listing again", { kind: this.kind, watches });
    this.#shortWatchLimit = Math.min(this.#shortWatchLimit * 2, SHORT_WATCHES.max);
    return RELIST;
  }

  #request(signal: AbortSignal): ListRequest {
    const { kind, name } = this.#options;
    return { kind, signal, ...(name !== undefined && { name }) };
  }

  #onResponse(): void {
    this.#isConnected = true;
    this.#lastResponseMs = this.#options.clock.monotonicMs();
  }

  /**
   * Marks the datastore connection as lost if the server has not responded within the timeout. Returns true if it is
   * still connected.
   */
  #checkConnection(): boolean {
    if (!this.#isConnected) return false;
    if ((this.ageMs ?? 0) <= CONNECTION_TIMEOUT_MS) return true;
    this.#options.logger?.error("Lost connection to the datastore", { kind: this.kind });
    this.#isConnected = false;
    return false;
  }

  async #sendItems({ items, part }: ListPage): Promise<void> {
    for (const item of items) {
      this.progress.onListed(item.revision, part);
      for (const output of this.#outputs) output.set(item);
      // Await only when blocked. Awaiting after every item would split the list page into tiny batches.
      const blocked = this.#flush();
      if (blocked !== undefined) await blocked;
    }
  }

  async #setStatus(status: SyncStatus): Promise<void> {
    if (status === this.#status) return;
    this.#status = status;
    await this.#flush();
  }

  /** Flushes the outputs. If all of them are then blocked, returns a promise that resolves when one is not. */
  #flush(): Promise<void> | undefined {
    let isBlocked = this.hasOutputs;
    for (const output of this.#outputs) {
      output.flush(this.#status);
      isBlocked &&= output.isBlocked;
    }
    return isBlocked ? new Promise((resolve) => (this.#wake = resolve)) : undefined;
  }
}

/**
 * Returns true if the event proves that the server responded. Errors other than expiry may come from a broken
 * connection.
 */
function isFromServer(event: WatchEvent): boolean {
  return event.type !== "error" || datastoreCodeOf(event.error) === "DATASTORE_EXPIRED";
}
