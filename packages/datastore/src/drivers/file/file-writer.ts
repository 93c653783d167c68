import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Clock } from "@bulrush/base";
import type { ResourceId } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import type { FileDatastoreConfig } from "./file-config.ts";
import { datastoreCodeOf } from "../../api/errors.ts";
import type { DatastoreWriter, StoredListRequest, StoredResource } from "../../api/writer.ts";
import { DEFAULT_MAX_FILE_BYTES, DEFAULT_MAX_FILES } from "../../manifest/read-file.ts";
import { DirectoryIndex } from "./write/directory-index.ts";
import { acquireLock, type FileLock, removeTemporaryFiles } from "./write/file-lock.ts";
import { asWriteError } from "./write/stored.ts";
import { WriteSession } from "./write/write-session.ts";

/** Time to wait for the directory's lock, after which the write fails. */
const DEFAULT_LOCK_TIMEOUT_MS = 10_000;
/** Maximum duration of a session, after which the writer releases the lock and rescans the directory. */
const SESSION_MAX_MS = 1000;

interface Operation {
  readonly isWrite: boolean;
  /** Runs the operation and resolves its caller's promise. */
  run(session: WriteSession): Promise<void>;
  reject(error: unknown): void;
}

export interface FileWriterOptions {
  readonly clock: Clock;
  /** How long to wait for the directory lock. Defaults to 10,000 ms. */
  readonly lockTimeoutMs?: number;
}

/**
 * Reads and writes resources in a directory of manifests, one file per resource. A resource that shares a file with
 * other objects cannot be updated or deleted (DATASTORE_NOT_SUPPORTED), except that a Node, or a policy that has or gets
 * a confirmation deadline, can be updated.
 *
 * Queued operations run in order, in sessions. A session takes the lock if it needs to write, and scans the directory
 * only once, so that many writes do not take quadratic time.
 */
export class FileWriter implements DatastoreWriter {
  readonly type = "file";
  readonly #clock: Clock;
  readonly #lockTimeoutMs: number;
  readonly #index: DirectoryIndex;
  /** Invariant: holds only operations that have not started. */
  readonly #queue = new Set<Operation>();
  #running: Promise<void> | undefined;

  constructor(config: FileDatastoreConfig, { clock, lockTimeoutMs = DEFAULT_LOCK_TIMEOUT_MS }: FileWriterOptions) {
    const { directory, maxFiles = DEFAULT_MAX_FILES, maxFileBytes = DEFAULT_MAX_FILE_BYTES } = config;
    this.#clock = clock;
    this.#lockTimeoutMs = lockTimeoutMs;
    this.#index = new DirectoryIndex(directory, { maxFiles, maxFileBytes });
  }

  get(id: ResourceId, signal: AbortSignal): Promise<StoredResource | undefined> {
    return this.#enqueue(false, signal, (session) => session.get(id));
  }

  async *list(request: StoredListRequest, signal: AbortSignal): AsyncIterable<readonly StoredResource[]> {
    const all = await this.#enqueue(false, signal, (session) => session.list(request));
    if (all.length > 0) yield all;
  }

  create(resource: Resource, signal: AbortSignal): Promise<StoredResource> {
    return this.#enqueue(true, signal, (session) => session.create(resource));
  }

  update(resource: Resource, revision: string, signal: AbortSignal): Promise<StoredResource> {
    return this.#enqueue(true, signal, (session) => session.update(resource, revision));
  }

  delete(id: ResourceId, revision: string | undefined, signal: AbortSignal): Promise<void> {
    return this.#enqueue(true, signal, (session) => session.remove(id, revision));
  }

  async close(): Promise<void> {
    await this.#running;
  }

  /** `signal` cancels only a queued operation. One that has started runs to completion. */
  async #enqueue<T>(isWrite: boolean, signal: AbortSignal, run: (session: WriteSession) => T | Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const operation: Operation = { isWrite, run: async (session) => resolve(await run(session)), reject };
    const onAbort = (): void => {
      if (this.#queue.delete(operation)) reject(signal.reason);
    };
    signal.addEventListener("abort", onAbort);
    this.#queue.add(operation);
    this.#running ??= this.#runAll();
    return promise.finally(() => signal.removeEventListener("abort", onAbort));
  }

  async #runAll(): Promise<void> {
    // Yield first, so that calls from the same tick share a session.
    await yieldToEventLoop();
    while (this.#queue.size > 0) {
      let lock: FileLock | undefined;
      try {
        if ([...this.#queue].some(({ isWrite }) => isWrite)) lock = await this.#lock();
        await this.#index.refresh();
        await this.#runSession(lock);
      } catch (error) {
        for (const operation of this.#queue) operation.reject(asWriteError(this.#index.directory, error));
        this.#queue.clear();
      }
      await lock?.release().catch(() => {});
    }
    this.#running = undefined;
  }

  /** Runs queued operations until one needs a lock that is not held, or conflicts, which means that the index is stale. */
  async #runSession(lock: FileLock | undefined): Promise<void> {
    const session = new WriteSession(this.#index, lock);
    const endMs = this.#clock.monotonicMs() + SESSION_MAX_MS;
    for (const operation of this.#queue) {
      if (operation.isWrite && lock === undefined) return;
      this.#queue.delete(operation);
      try {
        await operation.run(session);
      } catch (error) {
        operation.reject(asWriteError(this.#index.directory, error));
        if (datastoreCodeOf(error) === "DATASTORE_CONFLICT") return;
      }
      if (this.#clock.monotonicMs() >= endMs) return;
      // Lets the caller queue its next operation in this session.
      await yieldToEventLoop();
    }
  }

  async #lock(): Promise<FileLock> {
    const { directory } = this.#index;
    const lock = await acquireLock(directory, { clock: this.#clock, timeoutMs: this.#lockTimeoutMs });
    if (lock.wasAbandoned) await removeTemporaryFiles(directory, this.#clock.nowMs()).catch(() => {});
    return lock;
  }
}
