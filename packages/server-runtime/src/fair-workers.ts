import { fileURLToPath } from "node:url";
import { setFlagsFromString } from "node:v8";
import type { Transferable } from "node:worker_threads";
import { abortable, type Clock, getOrInsert, withTimeout } from "@bulrush/base";
import type { Logger } from "@bulrush/runtime";
import workerpool, { type Pool } from "workerpool";
import { httpError } from "./http-app.ts";

export interface FairWorkersOptions {
  /** The module that the threads run. It registers the method `run` with `workerpool.worker`. */
  readonly script: URL;
  /** The limit of each thread's heap. A task that exceeds it fails, and its thread is replaced. */
  readonly heapMiB: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface WorkerTask {
  /** Whose share of the threads the task uses, such as a namespace. */
  readonly owner: string;
  /** The time from the start of the task's turn until its thread is terminated. */
  readonly timeoutMs: number;
  /** Ends the wait for the result. A task that has started runs on, so that canceling costs no thread. */
  readonly signal: AbortSignal;
  /** Returns the arguments of `run`. It is called in the task's turn, so a waiting task need not hold them. */
  readonly input: () => readonly unknown[] | Promise<readonly unknown[]>;
  readonly transfer?: readonly Transferable[];
}

/** An owner has one thread at a time, so the other one is left for everyone else. */
const THREADS = 2;
/** Running and waiting tasks of one owner. A further task is rejected with HTTP 429. */
const MAX_TASKS_PER_OWNER = 64;

/**
 * Runs work whose size a caller chooses in worker threads, under a deadline and a heap limit. Owners take turns. The
 * second thread starts when two owners first overlap.
 *
 * Invariant: each of `#threads` is starting, running a task or in `#idle`, and `#idle` or `#waiting` is empty.
 */
export class FairWorkers {
  readonly #options: FairWorkersOptions;
  /** Each is a pool of one thread, because a pool's own queue has no notion of an owner. */
  readonly #threads = new Set<Pool>();
  readonly #idle: Pool[] = [];
  readonly #waiting: ((thread: Pool) => void)[] = [];
  readonly #owners = new Map<string, { last: Promise<unknown>; tasks: number; isRunning: boolean }>();
  #isStopped = false;

  constructor(options: FairWorkersOptions) {
    this.#options = options;
    // The main thread's heap is already sized. A value in NODE_OPTIONS would override `resourceLimits`.
    setFlagsFromString("--max-old-space-size=0");
    void this.#start();
  }

  /** Returns whether an owner has a thread now. If not, its tasks are waiting for those of others. */
  isRunning(owner: string): boolean {
    return this.#owners.get(owner)?.isRunning === true;
  }

  /**
   * Resolves with the result of the script's `run`. Rejects if that throws, or exceeds its time or heap, and with HTTP
   * status 429 if the owner has too many tasks.
   */
  run<Result>({ owner, timeoutMs, signal, input, transfer = [] }: WorkerTask): Promise<Result> {
    const state = getOrInsert(this.#owners, owner, () => ({ last: Promise.resolve(), tasks: 0, isRunning: false }));
    if (state.tasks >= MAX_TASKS_PER_OWNER) return Promise.reject(httpError(429, "too many requests are waiting"));
    state.tasks++;
    const result = state.last.then(async () => {
      signal.throwIfAborted();
      const thread = await this.#acquire();
      state.isRunning = true;
      try {
        signal.throwIfAborted();
        return await withTimeout(this.#options.clock, timeoutMs, async (expiry): Promise<Result> => {
          const args = await input();
          AbortSignal.any([expiry, signal]).throwIfAborted();
          // A terminated pool would start another thread, which nothing would end.
          if (this.#isStopped) throw httpError(503, "the server is stopping");
          return (await thread.exec("run", [...args], { transfer: [...transfer] })) as Result;
        });
      } finally {
        if (thread.stats().idleWorkers > 0) this.#release(thread);
        else await this.#replace(thread);
      }
    });
    state.last = Promise.allSettled([result]).then(() => {
      state.isRunning = false;
      if (--state.tasks === 0) this.#owners.delete(owner);
    });
    return abortable(result, signal);
  }

  /** Terminates the threads. Waiting tasks end only through their signals. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#idle.length = 0;
    for (const thread of this.#threads) await thread.terminate(true);
  }

  #acquire(): Pool | Promise<Pool> {
    if (this.#idle.length === 0 && this.#threads.size < THREADS) void this.#start();
    return this.#idle.pop() ?? new Promise((resolve) => this.#waiting.push(resolve));
  }

  #release(thread: Pool): void {
    if (this.#isStopped) return;
    const next = this.#waiting.shift();
    if (next === undefined) this.#idle.push(thread);
    else next(thread);
  }

  /** The owner's next task waits for this, so that it cannot end the other thread meanwhile. */
  async #replace(thread: Pool): Promise<void> {
    if (this.#isStopped) return;
    await thread.terminate(true);
    this.#threads.delete(thread);
    await this.#start();
  }

  /** Releases a new thread once it has loaded its script, which no task's deadline should include. */
  async #start(): Promise<void> {
    if (this.#isStopped) return;
    const { script, heapMiB, logger } = this.#options;
    const thread = workerpool.pool(fileURLToPath(script), {
      // Each pool is a single thread, which runs one task at a time.
      maxWorkers: 1,
      workerType: "thread",
      workerTerminateTimeout: 1,
      // V8 collects garbage instead of growing the thread's young generation beyond this size.
      workerThreadOpts: { resourceLimits: { maxOldGenerationSizeMb: heapMiB, maxYoungGenerationSizeMb: 24 } },
    });
    this.#threads.add(thread);
    try {
      await thread.exec("methods");
      this.#release(thread);
    } catch (error) {
      this.#threads.delete(thread);
      if (!this.#isStopped) logger.error("Failed to start a worker thread", { script: script.pathname, error });
    }
  }
}
