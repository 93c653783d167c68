import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { assert, type Clock } from "@bulrush/base";
import { type ResourceId, resourceIdOf } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import type { FileDatastoreConfig } from "./file-config.ts";
import type { DatastoreWriter, StoredListRequest, StoredResource } from "../../api/writer.ts";
import { datastoreCodeOf } from "../../api/errors.ts";
import { DEFAULT_MAX_FILE_BYTES, DEFAULT_MAX_FILES } from "../../manifest/read-file.ts";
import { DirectoryIndex } from "./write/directory-index.ts";
import { acquireLock, type FileLock } from "./write/file-lock.ts";
import { PendingFiles, asWriteError } from "./write/pending-files.ts";
import { removeLeftovers } from "./write/remove-leftovers.ts";
import { WriteSession } from "./write/write-session.ts";

const DEFAULT_LOCK_TIMEOUT_MS = 10_000;
/** Maximum number of queued operations that run before the changed manifests are written to disk. */
const BATCH_OPERATIONS = 256;
/** Maximum duration of a write session, after which the writer releases the lock and rescans the directory. */
const SESSION_MAX_MS = 1000;
const PAGE_ITEMS = 500;

/** The result of an operation. If `path` is set, the result is valid only once that file has been flushed. */
interface OperationResult<T> {
  readonly path?: string;
  readonly value: T;
}

interface Operation {
  readonly isWrite: boolean;
  run(session: WriteSession): Promise<OperationResult<unknown>>;
  resolve(value: never): void;
  reject(error: unknown): void;
}

export interface FileWriterOptions {
  readonly clock: Clock;
  /** How long to wait for the directory lock. Defaults to 10,000 ms. */
  readonly lockTimeoutMs?: number;
}

/**
 * Reads and writes individual resources in a directory of manifests.
 *
 * Queued operations run in sessions, one session at a time. A session takes the lock if it needs to write, scans the
 * directory once and runs batches for up to one second. Each batch writes every changed file once, and an operation
 * succeeds only after its batch has been flushed.
 */
export class FileWriter implements DatastoreWriter {
  readonly type = "file";
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #lockTimeoutMs: number;
  readonly #maxFiles: number;
  readonly #maxFileBytes: number;
  readonly #index: DirectoryIndex;
  #queue: Operation[] = [];
  #running: Promise<void> | undefined;

  constructor(config: FileDatastoreConfig, { clock, lockTimeoutMs = DEFAULT_LOCK_TIMEOUT_MS }: FileWriterOptions) {
    const { directory, maxFiles = DEFAULT_MAX_FILES, maxFileBytes = DEFAULT_MAX_FILE_BYTES } = config;
    this.#directory = directory;
    this.#clock = clock;
    this.#lockTimeoutMs = lockTimeoutMs;
    this.#maxFiles = maxFiles;
    this.#maxFileBytes = maxFileBytes;
    this.#index = new DirectoryIndex(directory, { maxFiles, maxFileBytes });
  }

  get(id: ResourceId, signal: AbortSignal): Promise<StoredResource | undefined> {
    return this.#read(signal, (session) => session.get(id));
  }

  async *list(request: StoredListRequest, signal: AbortSignal): AsyncIterable<readonly StoredResource[]> {
    const all = await this.#read(signal, (session) => session.list(request));
    for (let i = 0; i < all.length; i += PAGE_ITEMS) yield all.slice(i, i + PAGE_ITEMS);
  }

  create(resource: Resource, signal: AbortSignal): Promise<StoredResource> {
    return this.#write(signal, (session) => session.create(resource), resource);
  }

  update(resource: Resource, revision: string, signal: AbortSignal): Promise<StoredResource> {
    return this.#write(signal, (session) => session.update(resource, revision), resource);
  }

  async delete(id: ResourceId, revision: string | undefined, signal: AbortSignal): Promise<void> {
    await this.#enqueue(true, signal, async (session) => {
      const path = await session.remove(id, revision);
      return { path, value: undefined };
    });
  }

  async close(): Promise<void> {
    await this.#running;
  }

  #read<T>(signal: AbortSignal, read: (session: WriteSession) => T): Promise<T> {
    return this.#enqueue(false, signal, (session) => Promise.resolve({ value: read(session) }));
  }

  #write(
    signal: AbortSignal,
    write: (session: WriteSession) => Promise<string>,
    resource: Resource,
  ): Promise<StoredResource> {
    return this.#enqueue(true, signal, async (session) => {
      const path = await write(session);
      // Read the result now, because a later operation in the batch may modify the same resource.
      const value = session.get(resourceIdOf(resource));
      assert(value !== undefined, "A written resource must be in the index");
      return { path, value };
    });
  }

  async #enqueue<T>(
    isWrite: boolean,
    signal: AbortSignal,
    run: (session: WriteSession) => Promise<OperationResult<T>>,
  ): Promise<T> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const operation: Operation = { isWrite, run, resolve, reject };
    const onAbort = (): void => this.#cancel(operation, signal);
    signal.addEventListener("abort", onAbort);
    this.#queue.push(operation);
    this.#running ??= this.#runAll();
    try {
      return await promise;
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
  }

  /** Cancels a queued operation. An operation that has already started runs to completion. */
  #cancel(operation: Operation, signal: AbortSignal): void {
    const index = this.#queue.indexOf(operation);
    if (index < 0) return;
    this.#queue.splice(index, 1);
    operation.reject(signal.reason);
  }

  async #runAll(): Promise<void> {
    // Yield first, so that calls from the same tick share a batch.
    await yieldToEventLoop();
    while (this.#queue.length > 0) await this.#runSession();
    this.#running = undefined;
  }

  /**
   * Runs one batch of queued operations, holding the directory lock if any of them writes. Errors reject the affected
   * operations instead of the returned promise.
   */
  async #runSession(): Promise<void> {
    const isWrite = this.#queue.some((operation) => operation.isWrite);
    let lock: FileLock | undefined;
    try {
      if (isWrite) lock = await this.#lock();
      await this.#index.refresh();
    } catch (error) {
      const failed = this.#queue.splice(0);
      for (const operation of failed) operation.reject(asWriteError(this.#directory, error));
      await lock?.release().catch(() => {});
      return;
    }
    const endMs = this.#clock.monotonicMs() + SESSION_MAX_MS;
    let isFresh = true;
    while (isFresh && this.#clock.monotonicMs() < endMs) {
      const end = lock === undefined ? this.#queue.findIndex((operation) => operation.isWrite) : -1;
      const batch = this.#queue.splice(0, Math.min(BATCH_OPERATIONS, end < 0 ? Infinity : end));
      if (batch.length === 0) break;
      isFresh = await this.#runBatch(batch, lock);
      await yieldToEventLoop();
    }
    await lock?.release().catch(() => {});
  }

  /**
   * Runs a batch of operations and writes the changed manifests to disk. Returns false if the directory index may be
   * stale and the directory must be rescanned.
   */
  async #runBatch(batch: readonly Operation[], lock: FileLock | undefined): Promise<boolean> {
    const pending = new PendingFiles(this.#directory, this.#maxFileBytes);
    const session = new WriteSession({ index: this.#index, pending, maxFiles: this.#maxFiles });
    const done: { readonly operation: Operation; readonly result: OperationResult<unknown> }[] = [];
    let isFresh = true;
    const reject = (operation: Operation, error: unknown): void => {
      if (datastoreCodeOf(error) === "DATASTORE_CONFLICT") isFresh = false;
      operation.reject(error);
    };
    for (const operation of batch) {
      try {
        done.push({ operation, result: await operation.run(session) });
      } catch (error) {
        reject(operation, error);
      }
    }
    const { stamps, failures } = await pending.flush(async () => (await lock?.isHeld()) ?? false);
    for (const [path, stamp] of stamps) this.#index.setStamp(path, stamp);
    for (const path of failures.keys()) this.#index.invalidate(path);
    for (const { operation, result } of done) {
      const failure = result.path === undefined ? undefined : failures.get(result.path);
      if (failure === undefined) operation.resolve(result.value as never);
      else reject(operation, failure);
    }
    return isFresh && failures.size === 0;
  }

  async #lock(): Promise<FileLock> {
    const lock = await acquireLock(this.#directory, { clock: this.#clock, timeoutMs: this.#lockTimeoutMs });
    if (lock.wasAbandoned) await removeLeftovers(this.#directory, this.#clock.nowMs()).catch(() => {});
    return lock;
  }
}
