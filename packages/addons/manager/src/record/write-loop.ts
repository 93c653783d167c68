/**
 * Feeds the write worker from the main thread. A commit waits for the disk, so the uploads and cluster events that
 * arrive meanwhile share the next one. Every failure of the database is retried, while agents keep their flows.
 */
import { fileURLToPath } from "node:url";
import { sleep, withTimeout } from "@bulrush/base";
import { httpError } from "@bulrush/server-runtime";
import workerpool, { type Pool } from "workerpool";
import type { Context } from "../context.ts";
import { ClusterWatch, type WatchBatch } from "./naming/cluster-watch.ts";
import { HOUR_MS } from "./storage/buckets.ts";
import type { DatabaseLocation } from "./storage/database.ts";
import { describeWorkerError, scriptOf } from "./threads.ts";
import type { Receipt, Upload } from "./write/store-uploads.ts";
import type { Committed } from "./write/writer.ts";

/** The pauses between commits: after one, so that uploads share the next; without uploads; and after a failure. */
const PAUSE_MS = { busy: 200, idle: 2000, failed: 1000 } as const;
const BATCH = { bytes: 2 * 1024 * 1024, uploads: 400 } as const;
/**
 * Time for each operation of the write thread, after which the thread is terminated. At shutdown, `close` also
 * includes the remaining commits.
 */
const TIMEOUT_MS = { commit: 60_000, migrateStep: 600_000, cleanUpStep: 600_000, close: 2000 } as const;
/** A commit that takes longer is reported. */
const STALLED_MS = 15_000;
/** The first cleanup is early, for a manager that never stays up for an hour. */
const FIRST_CLEAN_UP_MS = HOUR_MS / 6;
/** The cleanup takes at most this share of the writer's time. At full speed, it would starve a large cluster's uploads. */
const CLEAN_UP_SHARE = 0.15;
const IMPORT_LOG_INTERVAL_MS = 10_000;

interface WriteLoopOptions extends Pick<Context, "state" | "clock" | "logger"> {
  readonly location: DatabaseLocation;
  readonly isExported: boolean;
  readonly onCommit: (committed: Committed) => void;
  readonly onError: () => void;
}

/** As text, an upload that waits is one object for the garbage collector. */
type QueuedUpload = PromiseWithResolvers<Receipt> & { readonly json: string };

export class WriteLoop {
  readonly #options: WriteLoopOptions;
  readonly #watch: ClusterWatch;
  readonly #worker: Pool;
  readonly #queue: QueuedUpload[] = [];
  readonly #opened = Promise.withResolvers<void>();
  readonly #running: Promise<void>;
  #cancelTick = (): void => {};
  #wake = new AbortController();
  #phase: "starting" | "importing" | "running" = "starting";
  #failure: string | undefined;
  /** Monotonic times. */
  #commitStartMs = Infinity;
  #cleanUpDueMs: number;
  #isDamaged = false;
  #isStopping = false;
  #isTerminated = false;

  /** Call it before the state starts to load. */
  constructor(options: WriteLoopOptions) {
    const { state, clock, logger } = options;
    this.#options = options;
    this.#watch = new ClusterWatch(state, clock);
    this.#worker = workerpool.pool(fileURLToPath(scriptOf("write-worker")), {
      // One thread does all writes. Further calls wait for it.
      maxWorkers: 1,
      workerType: "thread",
      // Heap sizes in MiB. A full young generation is collected, and exceeding the old generation ends the thread.
      workerThreadOpts: { resourceLimits: { maxOldGenerationSizeMb: 512, maxYoungGenerationSizeMb: 24 } },
    });
    this.#cleanUpDueMs = clock.monotonicMs() + FIRST_CLEAN_UP_MS;
    state.subscribe({ onStatusUpdated: () => this.#wake.abort() });
    this.#tick();
    this.#running = this.#run().catch((error: unknown) =>
      logger.debug("The flow record's writer has ended", { error }),
    );
  }

  /** Resolves once the tables exist, or the first attempt to create them has failed. */
  get opened(): Promise<void> {
    return this.#opened.promise;
  }

  /** Why the record cannot be written at present, if so. */
  get failure(): string | undefined {
    const isStalled = this.#options.clock.monotonicMs() - this.#commitStartMs > STALLED_MS;
    return this.#failure ?? (isStalled ? "the database does not respond" : undefined);
  }

  /** Resolves once an upload is committed, or refused for its tickets. Rejects with HTTP status 503 for a retry. */
  store(upload: Upload): Promise<Receipt> {
    const refusal = this.#refusal();
    if (refusal !== undefined) return Promise.reject(refusal);
    const queued = { json: JSON.stringify(upload), ...Promise.withResolvers<Receipt>() };
    this.#queue.push(queued);
    if (!this.#wake.signal.aborted) this.#wake.abort();
    return queued.promise;
  }

  /** Has the next commit replace the SQLite file, which a reader found corrupt. */
  reportDamage(): void {
    this.#isDamaged = true;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#wake.abort();
    this.#cancelTick();
    await withTimeout(this.#options.clock, TIMEOUT_MS.close, () => this.#running).catch(() => {});
    this.#isTerminated = true;
    await this.#worker.terminate(true);
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const hasBacklog = await this.#commit();
      if (this.#failure === undefined) await this.#cleanUpIfDue();
      if (!hasBacklog) await this.#pause();
    }
    // The last batch tells the next process until when this one has watched.
    await this.#commit();
    await this.#call("close");
  }

  async #pause(): Promise<void> {
    const { clock } = this.#options;
    await sleep(clock, this.#failure === undefined ? PAUSE_MS.busy : PAUSE_MS.failed);
    if (this.#queue.length > 0 || this.#watch.isBehind || this.#isStopping) return;
    this.#wake = new AbortController();
    await sleep(clock, PAUSE_MS.idle, this.#wake.signal).catch(() => {});
  }

  /** Commits one batch. Returns true if that succeeded, and more was waiting than fit. */
  async #commit(): Promise<boolean> {
    const { clock, logger, isExported, onCommit } = this.#options;
    let watched: WatchBatch | undefined;
    try {
      if (this.#phase !== "running") await this.#migrate();
      watched = this.#watch.take();
      const canName = watched.watchedFromMs !== undefined;
      const uploads = canName ? this.#nextUploads() : [];
      const isBatchFull = canName && uploads.length < this.#queue.length;
      const batch = { ...watched, nowMs: clock.nowMs(), isDamaged: this.#isDamaged, isExported };
      this.#isDamaged = false;
      this.#commitStartMs = clock.monotonicMs();
      const committed = await this.#call<Committed>("commit", batch, uploads);
      if (this.#failure !== undefined) logger.info("Resumed writing the flow record");
      this.#failure = undefined;
      onCommit(committed);
      for (const receipt of committed.receipts) this.#queue.shift()?.resolve(receipt);
      return isBatchFull || this.#watch.isBehind;
    } catch (error) {
      this.#onFailure(error, watched);
      return false;
    } finally {
      this.#commitStartMs = Infinity;
      this.#opened.resolve();
      this.#refuseQueued();
    }
  }

  /** Returns the uploads for one batch. They stay in the queue until it is committed. */
  #nextUploads(): string[] {
    const uploads: string[] = [];
    let bytes = 0;
    for (const { json } of this.#queue) {
      if (bytes >= BATCH.bytes || uploads.length >= BATCH.uploads) break;
      uploads.push(json);
      bytes += json.length;
    }
    return uploads;
  }

  async #migrate(): Promise<void> {
    const { clock, logger } = this.#options;
    let convertedRows = 0;
    let loggedMs = -Infinity;
    for (;;) {
      this.#commitStartMs = clock.monotonicMs();
      const rows = await this.#call<number>("migrateStep", clock.nowMs());
      if (rows === 0) break;
      convertedRows += rows;
      this.#phase = "importing";
      this.#opened.resolve();
      this.#refuseQueued();
      if (clock.monotonicMs() - loggedMs < IMPORT_LOG_INTERVAL_MS) continue;
      loggedMs = clock.monotonicMs();
      logger.info("Upgrading the flow record", { convertedRows });
    }
    if (convertedRows > 0) logger.info("Upgraded the flow record", { convertedRows });
    this.#phase = "running";
  }

  /** Does one step of the cleanup, if one is due. */
  async #cleanUpIfDue(): Promise<void> {
    const { clock, logger, location } = this.#options;
    const startMs = clock.monotonicMs();
    if (startMs < this.#cleanUpDueMs) return;
    try {
      const isComplete = await this.#call<boolean>("cleanUpStep", clock.nowMs());
      const durationMs = clock.monotonicMs() - startMs;
      this.#cleanUpDueMs = startMs + durationMs / CLEAN_UP_SHARE;
      if (!isComplete) return;
    } catch (error) {
      logger.warn("Failed to delete expired flows", { cause: describeWorkerError(error) });
      this.#watch.repair();
    }
    this.#cleanUpDueMs = clock.monotonicMs() + HOUR_MS;
    // This ends any lease that another replica reopened with a late update, just before it died.
    if (location.url !== "") this.#watch.refresh();
  }

  #onFailure(error: unknown, unsaved: WatchBatch | undefined): void {
    const cause = describeWorkerError(error);
    if (cause !== this.#failure && !this.#isStopping)
      this.#options.logger.error("Failed to write the flow record", { cause });
    this.#failure = cause;
    this.#options.onError();
    this.#watch.repair(unsaved);
  }

  #refuseQueued(): void {
    const refusal = this.#refusal();
    if (refusal !== undefined) for (const { reject } of this.#queue.splice(0)) reject(refusal);
  }

  #refusal(): Error | undefined {
    if (this.#failure !== undefined)
      return httpError(503, `The manager cannot write the flow record: ${this.#failure}`);
    if (this.#phase === "importing") return httpError(503, "The manager is upgrading the flow record");
    if (this.#options.state.status !== "in-sync")
      return httpError(503, "The manager is not in sync, so it cannot name flows");
    return this.#isStopping ? httpError(503, "The manager is stopping") : undefined;
  }

  async #call<T>(method: keyof typeof TIMEOUT_MS, ...args: unknown[]): Promise<T> {
    // The pool would start another thread, which nothing would end.
    if (this.#isTerminated) throw new Error("the manager has stopped");
    return (await this.#worker.exec(method, [this.#options.location, ...args]).timeout(TIMEOUT_MS[method])) as T;
  }

  #tick(): void {
    this.#watch.tick();
    this.#cancelTick = this.#options.clock.after(1000, () => this.#tick());
  }
}
