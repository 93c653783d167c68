import type { Clock } from "@bulrush/base";
import { workerHeapMiB } from "@bulrush/base/heap";
import type { ManifestFile } from "../../manifest/list-files.ts";
import type { ParsedManifest } from "../../manifest/parse.ts";
import { failedManifest, readManifestFile } from "../../manifest/read-file.ts";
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
  /** The heap limit of the worker thread. Defaults to 1 GiB, or less in a container with a memory limit. */
  readonly maxHeapMiB?: number;
}

const INLINE_BYTES = 64 * 1024;
/**
 * Maximum number of manifest bytes that one directory scan parses synchronously. The limit keeps scans short, so that
 * the next scan can pick up an urgent change soon.
 */
const SCAN_BYTES = 512 * 1024;
const TIMEOUT_MS = 120_000;
const MAX_HEAP_MIB = 1024;

interface PendingRead {
  readonly stamp: string;
  readonly abort: AbortController;
  readonly parsed: Promise<ParsedManifest>;
  readonly bytes: number;
  /** Starts the worker thread. Undefined once it has been called. */
  begin: (() => void) | undefined;
  isDone: boolean;
}

/**
 * Reads manifest files. Small files are parsed inline. Large files are parsed one at a time in a worker thread, so that
 * they block neither small files nor the event loop. A worker's result is retained until `read` returns it.
 * The smallest waiting file is parsed next, so a pile of huge files delays an ordinary one by at most one of them.
 */
export class ManifestReader {
  readonly #options: ManifestReaderOptions;
  readonly #pendingReads = new Map<string, PendingRead>();
  #isParsing = false;
  #inlineBytesLeft = SCAN_BYTES;

  constructor(options: ManifestReaderOptions) {
    this.#options = options;
  }

  /**
   * Reads and parses a manifest file. Unless `wait` is set, returns undefined if a worker thread has yet to parse the
   * file or the current directory scan has reached its byte limit. In that case, call again after `onReady`.
   */
  async read(file: ManifestFile, wait: boolean): Promise<ParsedManifest | undefined> {
    const { inlineBytes = INLINE_BYTES, maxFileBytes } = this.#options;
    if (file.bytes <= inlineBytes || file.bytes > maxFileBytes) {
      this.#cancel(file.path);
      if (!wait && this.#inlineBytesLeft <= 0) {
        this.#options.onReady();
        return undefined;
      }
      this.#inlineBytesLeft -= Math.min(file.bytes, inlineBytes);
      // Parsed strings are slices of the file's text. Without a copy, each resource would keep that text in memory.
      return structuredClone(await readManifestFile(file.absolute, file.path, maxFileBytes));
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

  /** Starts a scan, and cancels the pending reads of all files that are not in `paths`. */
  retain(paths: ReadonlySet<string>): void {
    this.#inlineBytesLeft = SCAN_BYTES;
    for (const path of this.#pendingReads.keys()) if (!paths.has(path)) this.#cancel(path);
  }

  close(): void {
    this.retain(new Set());
  }

  #start(file: ManifestFile): PendingRead {
    const { clock, maxFileBytes, onReady, timeoutMs = TIMEOUT_MS } = this.#options;
    const { maxHeapMiB = Math.min(MAX_HEAP_MIB, workerHeapMiB() ?? Infinity) } = this.#options;
    const abort = new AbortController();
    const request = { absolute: file.absolute, file: file.path, maxBytes: maxFileBytes };
    const limits = { clock, timeoutMs, maxHeapMiB, signal: abort.signal };
    const { promise: parsed, resolve } = Promise.withResolvers<ParsedManifest>();
    abort.signal.addEventListener("abort", () => resolve(failedManifest(file.path, "Reading the file was canceled")));
    const parse = async (): Promise<void> => {
      pending.begin = undefined;
      this.#isParsing = true;
      resolve(await readInThread(request, limits));
      this.#isParsing = false;
      pending.isDone = true;
      if (!abort.signal.aborted) onReady();
      this.#parseNext();
    };
    const { stamp, bytes } = file;
    const pending: PendingRead = { stamp, bytes, abort, parsed, begin: () => void parse(), isDone: false };
    this.#pendingReads.set(file.path, pending);
    this.#parseNext();
    return pending;
  }

  #parseNext(): void {
    if (this.#isParsing) return;
    const waiting = [...this.#pendingReads.values()].filter(({ begin }) => begin !== undefined);
    waiting.sort((a, b) => a.bytes - b.bytes)[0]?.begin?.();
  }

  #cancel(path: string): void {
    this.#pendingReads.get(path)?.abort.abort();
    this.#pendingReads.delete(path);
  }
}
