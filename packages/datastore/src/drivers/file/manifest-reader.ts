import type { Clock } from "@bulrush/base";
import type { ManifestFile } from "../../manifest/list-files.ts";
import type { ParsedManifest } from "../../manifest/parse.ts";
import { readManifestFile } from "../../manifest/read-file.ts";
import { readInThread } from "../../manifest/read-in-thread.ts";

export interface ManifestReaderOptions {
  readonly clock: Clock;
  readonly maxFileBytes: number;
  /** Called when a worker thread finishes parsing a file. */
  readonly onReady: () => void;
  /** Files larger than this are parsed in a worker thread. Defaults to 64 KiB. */
  readonly inlineBytes?: number;
  /** The time limit for parsing a file in a worker thread. Defaults to two minutes. */
  readonly timeoutMs?: number;
  /** The heap limit of the worker thread. Defaults to 1 GiB. */
  readonly maxHeapMiB?: number;
}

const INLINE_BYTES = 64 * 1024;
const TIMEOUT_MS = 120_000;
const MAX_HEAP_MIB = 1024;

interface PendingRead {
  readonly stamp: string;
  readonly abort: AbortController;
  readonly parsed: Promise<ParsedManifest>;
  isDone: boolean;
}

/**
 * Reads manifest files. Small files are parsed inline. Large files are parsed one at a time in a worker thread, so that
 * they block neither small files nor the event loop. A worker's result is retained until `read` returns it.
 */
export class ManifestReader {
  readonly #options: ManifestReaderOptions;
  readonly #pendingReads = new Map<string, PendingRead>();
  #queue: Promise<unknown> = Promise.resolve();

  constructor(options: ManifestReaderOptions) {
    this.#options = options;
  }

  /**
   * Returns the parsed file. Unless `wait` is set, returns undefined while a large file is being parsed; call again
   * after `onReady`.
   */
  async read(file: ManifestFile, wait: boolean): Promise<ParsedManifest | undefined> {
    const { inlineBytes = INLINE_BYTES, maxFileBytes } = this.#options;
    if (file.bytes <= inlineBytes || file.bytes > maxFileBytes) {
      this.#cancel(file.path);
      return readManifestFile(file.absolute, file.path, maxFileBytes);
    }
    let pending = this.#pendingReads.get(file.path);
    if (pending?.stamp !== file.stamp) {
      this.#cancel(file.path);
      pending = this.#start(file);
    }
    if (!wait && !pending.isDone) return undefined;
    const parsed = await pending.parsed;
    this.#cancel(file.path);
    return parsed;
  }

  /** Cancels the pending reads of all files that are not in `paths`. */
  retain(paths: ReadonlySet<string>): void {
    for (const path of this.#pendingReads.keys()) if (!paths.has(path)) this.#cancel(path);
  }

  close(): void {
    this.retain(new Set());
  }

  #start(file: ManifestFile): PendingRead {
    const { clock, maxFileBytes, onReady, timeoutMs = TIMEOUT_MS, maxHeapMiB = MAX_HEAP_MIB } = this.#options;
    const abort = new AbortController();
    const request = { absolute: file.absolute, file: file.path, maxBytes: maxFileBytes };
    const limits = { clock, timeoutMs, maxHeapMiB, signal: abort.signal };
    const parsed = this.#queue.then(() => readInThread(request, limits));
    this.#queue = parsed;
    const pending: PendingRead = { stamp: file.stamp, abort, parsed, isDone: false };
    this.#pendingReads.set(file.path, pending);
    void parsed.then(() => {
      pending.isDone = true;
      if (!abort.signal.aborted) onReady();
    });
    return pending;
  }

  #cancel(path: string): void {
    this.#pendingReads.get(path)?.abort.abort();
    this.#pendingReads.delete(path);
  }
}
