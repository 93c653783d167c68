import type { Clock } from "@bulrush/base";
import { workerHeapMiB } from "@bulrush/base/heap";
import type { ManifestFile } from "../../manifest/list-files.ts";
import { ManifestThread } from "../../manifest/manifest-thread.ts";
import type { ParsedManifest } from "../../manifest/parse.ts";
import { failedManifest, readManifestFile } from "../../manifest/read-file.ts";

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
 * Number of manifest bytes after which parsing pauses until the next directory scan. The main thread and the worker
 * thread each have this budget. A change of small files that fits in it takes effect at once.
 */
const SCAN_BYTES = 512 * 1024;
/**
 * The budget after a scan that has used up its own. It keeps scans short during a flood, because an urgent change can
 * wait for three of them: the one in progress, the one that notices the file, and the one that finds it settled.
 */
const BACKLOG_SCAN_BYTES = 128 * 1024;
/** Every scan also merges all files, so a large directory gets this much per file instead, up to {@link SCAN_BYTES}. */
const BACKLOG_BYTES_PER_FILE = 64;
/** Default time for the parser thread to parse one file, after which that file fails. */
const TIMEOUT_MS = 120_000;
/** Upper bound on the default heap of the parser thread. A file that needs more fails to parse. */
const MAX_HEAP_MIB = 1024;

interface PendingRead {
  readonly file: ManifestFile;
  readonly result: PromiseWithResolvers<ParsedManifest>;
  isDone: boolean;
}

/**
 * Reads manifest files. Small files are parsed inline. Large files are parsed one at a time in a worker thread, so that
 * they block neither small files nor the event loop. A worker's result is retained until `read` returns it. The worker
 * takes the smallest waiting file first, so that a backlog of huge files does not hold up smaller files.
 */
export class ManifestReader {
  readonly #options: ManifestReaderOptions;
  readonly #pendingReads = new Map<string, PendingRead>();
  readonly #thread: ManifestThread;
  #parsing: PendingRead | undefined;
  #threadBytesLeft = SCAN_BYTES;
  #inlineBytesLeft = SCAN_BYTES;
  /** The small files that did not fit in a scan, starting with the one that has waited the longest. */
  readonly #postponed = new Set<string>();
  /** The file that this scan reads whatever its budget, so that a flood of smaller files cannot starve it. */
  #overdue: string | undefined;

  constructor(options: ManifestReaderOptions) {
    this.#options = options;
    const { clock, timeoutMs = TIMEOUT_MS, maxHeapMiB = Math.min(MAX_HEAP_MIB, workerHeapMiB() ?? Infinity) } = options;
    this.#thread = new ManifestThread({ clock, timeoutMs, maxHeapMiB });
  }

  /**
   * Reads and parses a manifest file. Unless `wait` is set, returns undefined if a worker thread has yet to parse the
   * file or the current directory scan has reached its byte limit. In that case, call again after `onReady`.
   */
  async read(file: ManifestFile, wait: boolean): Promise<ParsedManifest | undefined> {
    const { inlineBytes = INLINE_BYTES, maxFileBytes } = this.#options;
    if (file.bytes <= inlineBytes || file.bytes > maxFileBytes) {
      this.#cancel(file.path);
      if (!wait && this.#inlineBytesLeft <= 0 && file.path !== this.#overdue) {
        this.#postponed.add(file.path);
        this.#options.onReady();
        return undefined;
      }
      this.#postponed.delete(file.path);
      this.#inlineBytesLeft -= Math.min(file.bytes, inlineBytes);
      // Parsed strings are slices of the file's text. Without a copy, each resource would keep that text in memory.
      return structuredClone(await readManifestFile(file.absolute, file.path, maxFileBytes));
    }
    let pending = this.#pendingReads.get(file.path);
    if (pending?.file.stamp !== file.stamp) {
      this.#cancel(file.path);
      pending = { file, result: Promise.withResolvers(), isDone: false };
      this.#pendingReads.set(file.path, pending);
    }
    if (wait) this.#threadBytesLeft = Infinity;
    void this.#parseNext();
    if (!wait && !pending.isDone) return undefined;
    const parsed = await pending.result.promise;
    this.#cancel(file.path);
    return parsed;
  }

  /** Starts a scan, and cancels the pending reads of all files that are not in `paths`. */
  retain(paths: ReadonlySet<string>): void {
    const hasBacklog = this.#inlineBytesLeft <= 0 || this.#threadBytesLeft <= 0;
    const backlogBytes = Math.max(BACKLOG_SCAN_BYTES, BACKLOG_BYTES_PER_FILE * paths.size);
    const budgetBytes = hasBacklog ? Math.min(backlogBytes, SCAN_BYTES) : SCAN_BYTES;
    this.#inlineBytesLeft = budgetBytes;
    this.#threadBytesLeft = budgetBytes;
    for (const path of this.#pendingReads.keys()) if (!paths.has(path)) this.#cancel(path);
    for (const path of this.#postponed) if (!paths.has(path)) this.#postponed.delete(path);
    [this.#overdue] = this.#postponed;
    if (this.#overdue !== undefined) this.#postponed.delete(this.#overdue);
  }

  close(): void {
    this.retain(new Set());
    this.#thread.stop();
  }

  async #parseNext(): Promise<void> {
    if (this.#parsing !== undefined || this.#threadBytesLeft <= 0) return;
    const waiting = [...this.#pendingReads.values()].filter(({ isDone }) => !isDone);
    const [pending] = waiting.sort((a, b) => a.file.bytes - b.file.bytes);
    if (pending === undefined) return;
    const { absolute, path, bytes } = pending.file;
    this.#parsing = pending;
    pending.result.resolve(await this.#thread.read({ absolute, file: path, maxBytes: this.#options.maxFileBytes }));
    this.#parsing = undefined;
    pending.isDone = true;
    if (this.#pendingReads.get(path) === pending) {
      this.#threadBytesLeft -= bytes;
      this.#options.onReady();
    }
    void this.#parseNext();
  }

  #cancel(path: string): void {
    const pending = this.#pendingReads.get(path);
    if (pending === undefined) return;
    this.#pendingReads.delete(path);
    pending.result.resolve(failedManifest(path, "Reading the file was canceled"));
    if (pending === this.#parsing) this.#thread.stop();
  }
}
