import { type Clock, messageOf, sleep } from "@bulrush/base";
import { type DatastoreKind, KIND_BY_KEY, type SyncStatus } from "@bulrush/model";
import type { DatastoreDriver, Item, ListPage, ListRequest, WatchEvent, WatchStream } from "../api/driver.ts";
import { datastoreCodeOf, type DatastoreErrorCode } from "../api/errors.ts";
import type { DatastoreLogger } from "../api/logger.ts";
import type { FairQueue } from "./fair-queue.ts";
import { Freshness } from "./freshness.ts";
import { KindHealth } from "./kind-health.ts";
import type { KindOutput } from "./kind-output.ts";
import { KindQueue } from "./kind-queue.ts";
import type { OpenWatch, SharedProbe } from "./shared-probe.ts";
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

interface WatcherCacheOptions {
  readonly kind: DatastoreKind;
  /** Restricts the watch to the item with this name. */
  readonly name: string | undefined;
  readonly driver: DatastoreDriver;
  readonly queue: FairQueue;
  readonly sharedProbe: SharedProbe;
  readonly clock: Clock;
  readonly logger: DatastoreLogger | undefined;
}

/** A state of the list/watch loop whose next request is a full list, at `revision` or a newer datastore revision. */
interface ListState {
  readonly type: "list" | "verify" | "retry" | "poll" | "api-missing";
  readonly revision: string;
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

const ANY_REVISION = "0";
const RELIST: State = { type: "list", revision: ANY_REVISION };
const VERIFY: State = { type: "verify", revision: ANY_REVISION };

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
 * | verify | The connection was lost, or the server's revision decreased | List, staying in sync |
 * | retry | A list failed | List after 1 s |
 * | poll | The kind cannot be watched | List after 5 s, staying in sync |
 * | api-missing | The server does not have the kind | List once a probe finds it or after 30 min, staying in sync |
 * | watch | A list succeeded, or a watch ended and can resume | Watch |
 *
 * A watch never resumes across a lost connection. A restored datastore has the same identity and may already have
 * passed the watch's revision, so only a list can reveal the restore.
 *
 * Invariants:
 * - Keys that a list did not include are deleted only after a complete list.
 * - Watch events may be held in the queue, which outlives the watch. None is held during a list, which is the only time
 *   that the status changes.
 */
export class WatcherCache {
  readonly kind: DatastoreKind;
  readonly health: KindHealth;
  readonly freshness: Freshness;
  readonly #options: WatcherCacheOptions;
  readonly #outputs = new Set<KindOutput>();
  readonly #queue: KindQueue;
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;
  /** Ends the wait for an output that is not blocked. */
  #wake: (() => void) | undefined;
  #state: State = RELIST;
  /** Set when the datastore may have been restored or rebuilt. Cleared by the next complete list. */
  #isUnverified = false;
  #isRelistDue = false;
  /** The open watch and the revision that it has reached. */
  #watching: (OpenWatch & { readonly stream: WatchStream; revision: string }) | undefined;
  /** Ends the current delay between requests. */
  #delay: AbortController | undefined;
  #status: SyncStatus = "wait-for-ready";
  /** Monotonic time of the last list or watch response. Undefined while disconnected. */
  #lastResponseMs: number | undefined;
  /**
   * The number of immediately closed watches that triggers a relist. Doubles after each relist and resets on an event.
   */
  #shortWatchLimit: number = SHORT_WATCHES.initial;

  constructor(options: WatcherCacheOptions) {
    const { kind, clock, logger } = options;
    this.kind = kind;
    this.health = new KindHealth(kind, clock, logger);
    this.freshness = new Freshness(clock, (signal, isRequested) => this.#checkFreshness(signal, isRequested));
    this.#options = options;
    // Each output has its own clients, so their costs do not add up.
    const costOf = (apply: (output: KindOutput) => number): number =>
      this.#outputs.values().reduce((cost, output) => Math.max(cost, apply(output)), 0);
    this.#queue = new KindQueue(kind, options.queue, {
      set: (item) => costOf((output) => output.set(item)),
      delete: (key, revision) => costOf((output) => output.delete(key, revision)),
      supersede: (key) => this.#outputs.forEach((output) => output.supersede(key)),
      flush: () => this.#outputs.forEach((output) => output.flush(this.#status)),
    });
  }

  get status(): SyncStatus {
    return this.#status;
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
    this.freshness.stop();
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
    this.#watching?.stream.close();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#abort;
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

  async #checkFreshness(signal: AbortSignal, isRequested: boolean): Promise<void> {
    // A kind without a watch may be forbidden or missing, which only its own probe reveals.
    const canShare = !isRequested && this.#watching !== undefined;
    if (canShare && (await this.#options.sharedProbe.send(signal))) return;
    if ((await this.#probe(signal)) === "restored") this.#onRestored();
  }

  async #probe(signal: AbortSignal): ReturnType<OpenWatch["probe"]> {
    const { driver, logger } = this.#options;
    const seen = this.#watching?.revision;
    const current = await driver.probe(this.kind, signal);
    if (typeof current !== "string") return undefined;
    if (this.#state.type === "api-missing") this.#delay?.abort();
    if (seen === undefined || !isOlder(current, seen)) return "current";
    logger?.warn("The datastore revision decreased; listing again", { kind: this.kind, seen, current });
    return "restored";
  }

  #onRestored(): void {
    this.#isUnverified = true;
    this.#watching?.stream.close();
  }

  async #list(state: ListState): Promise<State> {
    // The list would deliver the same changes, but it may fail.
    for (const { release } of this.#queue.drain()) {
      release();
      await this.#flush();
    }
    if (state.type === "list" || state.type === "retry")
      await this.#setStatus(this.#lastResponseMs === undefined ? "wait-for-ready" : "resync");
    let lastPage: ListPage | undefined;
    let itemCount = 0;
    const request = this.#request(this.#isUnverified ? VERIFY : state);
    try {
      for await (const page of this.#options.driver.list(request)) {
        if (lastPage === undefined) await this.#startResync();
        lastPage = page;
        itemCount += page.items.length;
        this.#onResponse();
        await this.#sendItems(page.items);
      }
    } catch (error) {
      if (this.#abort.signal.aborted) return state;
      return this.#onListError(state, error, lastPage !== undefined);
    }
    this.#onResponse();
    if (lastPage === undefined) await this.#startResync();
    const { revision = "", missing } = lastPage ?? {};
    const isWatchable = revision !== "" && revision !== ANY_REVISION;
    if (!isWatchable && itemCount > 0) {
      this.health.fail("The list response has no revision", "DATASTORE_MALFORMED");
      return { ...state, type: "retry" };
    }
    await this.#finishResync(state, revision, missing);
    return isWatchable ? watchFrom(revision) : { ...state, type: "poll" };
  }

  async #onListError(state: ListState, error: unknown, hadPages: boolean): Promise<State> {
    const code = datastoreCodeOf(error);
    // "Not found" means that the server lacks this resource kind, so all keys of the kind are deleted. If the list had
    // already returned pages, treat it as an ordinary error instead.
    if (code === "DATASTORE_NOT_FOUND" && !hadPages) {
      this.#onResponse();
      await this.#startResync();
      await this.#finishResync(state, state.revision, `Resource kind is not available: ${messageOf(error)}`);
      return { type: "api-missing", revision: ANY_REVISION };
    }
    const isBadRevision = code === "DATASTORE_EXPIRED" || code === "DATASTORE_REVISION_TOO_LARGE";
    if (isBadRevision) this.#onResponse();
    else this.#checkConnection();
    this.health.fail(`Cannot list: ${messageOf(error)}`, code);
    this.#isUnverified ||= DISCONTINUITIES.has(code);
    if (state.type === "verify" && OUTAGES.has(code) && this.#checkConnection()) return state;
    // If the failed list already delivered pages, they may be newer than `state.revision`. Retrying at that revision
    // could revert their updates.
    return { type: "retry", revision: isBadRevision || hadPages ? ANY_REVISION : state.revision };
  }

  async #startResync(): Promise<void> {
    if (this.#status === "wait-for-ready") await this.#setStatus("resync");
    for (const output of this.#outputs) output.startResync(this.#isUnverified);
  }

  /**
   * Completes a list by deleting the keys that it did not contain and reporting in-sync.
   *
   * @param missing An explanation, set if the list is empty because the server does not serve the resource kind.
   */
  async #finishResync(state: ListState, revision: string, missing: string | undefined): Promise<void> {
    this.#isUnverified = false;
    let hadItems = false;
    for (const output of this.#outputs) hadItems = output.finishResync(revision) || hadItems;
    await this.#flush();
    if (missing === undefined) this.health.recover();
    else if (KIND_BY_KEY[this.kind].optional && !hadItems) {
      // A missing optional resource kind is healthy, unless its API disappeared while objects of that kind existed.
      if (state.type === "list" || state.type === "retry")
        this.#options.logger?.info("Optional API is not installed", { kind: this.kind });
      this.health.recover();
    } else this.health.fail(missing, "DATASTORE_NOT_FOUND");
    await this.#setStatus("in-sync");
  }

  async #watch(state: WatchState): Promise<State> {
    const { signal } = this.#abort;
    let stream: WatchStream;
    try {
      stream = await this.#options.driver.watch(this.#request(state));
    } catch (error) {
      return signal.aborted ? state : this.#onWatchRefused(state, error);
    }
    try {
      if (signal.aborted) return state;
      this.#isUnverified ||= this.#isRelistDue;
      this.#isRelistDue = false;
      if (this.#isUnverified) return VERIFY;
      this.#watching = {
        stream,
        revision: state.revision,
        probe: (probeSignal) => this.#probe(probeSignal),
        onResponse: () => this.freshness.recordResponse(),
        onRestored: () => this.#onRestored(),
      };
      this.#options.sharedProbe.watches.add(this.#watching);
      const next = await this.#readStream(state, stream);
      if (stream.wasDisconnected?.()) this.#isUnverified = true;
      return this.#isUnverified && next.type === "watch" ? VERIFY : next;
    } finally {
      if (this.#watching !== undefined) this.#options.sharedProbe.watches.delete(this.#watching);
      this.#watching = undefined;
      stream.close();
    }
  }

  #onWatchRefused(state: WatchState, error: unknown): State {
    const { revision } = state;
    const code = datastoreCodeOf(error);
    if (code === "DATASTORE_NOT_SUPPORTED" || code === "DATASTORE_NOT_FOUND") {
      this.health.recover();
      return { type: "poll", revision };
    }
    this.health.fail(`Cannot watch: ${messageOf(error)}`, code);
    this.#isUnverified ||= DISCONTINUITIES.has(code);
    if (code === "DATASTORE_EXPIRED" || code === "DATASTORE_REVISION_TOO_LARGE") return RELIST;
    if (code === "DATASTORE_CONNECTION_REFUSED" || code === "DATASTORE_TOO_MANY_REQUESTS")
      return this.#checkConnection() ? state : RELIST;
    const errors = state.errors + 1;
    return errors < MAX_ERRORS_PER_REVISION ? { ...state, errors } : { type: "list", revision };
  }

  async #readStream(initial: WatchState, stream: WatchStream): Promise<State> {
    const { clock } = this.#options;
    const { signal } = this.#abort;
    const startMs = clock.monotonicMs();
    this.#onResponse();
    this.health.recover();
    let state = initial;
    try {
      for (let events = await stream.next(); events !== undefined; events = await stream.next()) {
        if (events.some(isFromServer)) this.#onResponse();
        try {
          for (const event of events) {
            const revision = this.#applyEvent(event);
            if (revision === undefined) return RELIST;
            state = watchFrom(revision);
            if (this.#watching !== undefined) this.#watching.revision = revision;
            this.#shortWatchLimit = SHORT_WATCHES.initial;
            this.health.recover();
          }
        } finally {
          // Flush even if an event in this batch ended the watch, because the outputs have recorded the earlier events.
          await this.#flush();
        }
      }
    } catch (error) {
      return signal.aborted ? state : this.#onStreamError(state, error);
    }
    const isShort = state === initial && !signal.aborted && clock.monotonicMs() - startMs < SHORT_WATCH_MS;
    return isShort ? this.#onShortWatch(state) : state;
  }

  /** Passes a watch event to the queue. Returns the revision to resume from, or undefined if a relist is needed. */
  #applyEvent(event: WatchEvent): string | undefined {
    switch (event.type) {
      case "added":
      case "modified": {
        const revision = event.revision ?? event.item.revision;
        this.#queue.set(event, revision);
        return revision;
      }
      case "deleted":
        if (event.item === undefined) {
          this.health.fail("Received a delete event that does not identify the object", "DATASTORE_MALFORMED");
          return undefined;
        }
        this.#queue.delete(event.item, event.revision);
        return event.revision;
      case "bookmark":
        return event.revision;
      case "error":
        throw event.error;
    }
  }

  #onStreamError(state: WatchState, error: unknown): State {
    const code = datastoreCodeOf(error);
    this.health.fail(`Cannot watch: ${messageOf(error)}`, code);
    this.#isUnverified ||= code === "DATASTORE_REVISION_TOO_LARGE";
    const errors = state.errors + 1;
    return code === "DATASTORE_EXPIRED" || errors >= MAX_ERRORS_PER_REVISION ? RELIST : { ...state, errors };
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
    return { type: "list", revision: state.revision };
  }

  #request({ revision }: State): ListRequest {
    const { kind, name } = this.#options;
    return { kind, revision, signal: this.#abort.signal, ...(name !== undefined && { name }) };
  }

  #onResponse(): void {
    this.freshness.recordResponse();
    this.#lastResponseMs = this.#options.clock.monotonicMs();
  }

  /**
   * Marks the datastore connection as lost if the server has not responded within the timeout. Returns true if it is
   * still connected.
   */
  #checkConnection(): boolean {
    const { clock, logger } = this.#options;
    if (this.#lastResponseMs === undefined) return false;
    if (clock.monotonicMs() - this.#lastResponseMs <= CONNECTION_TIMEOUT_MS) return true;
    logger?.error("Lost connection to the datastore", { kind: this.kind });
    this.#lastResponseMs = undefined;
    return false;
  }

  async #sendItems(items: readonly Item[]): Promise<void> {
    for (const item of items) {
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

/**
 * Returns true if any slash-separated number in `revision` is lower than the corresponding number in `other`. Revisions
 * look like "12", "12/345" or "12@cluster". Returns false for non-numeric revisions.
 */
function isOlder(revision: string, other: string): boolean {
  const others = other.split("/");
  return revision.split("/").some((part, i) => Number.parseInt(part, 10) < Number.parseInt(others[i] ?? "", 10));
}
