import { type FSWatcher, readdirSync, statSync, watch } from "node:fs";
import { dirname, join } from "node:path";

/** Debounce interval. File changes that follow each other within this interval are reported as one change. */
const DEBOUNCE_MS = 15;
/** Interval for polling the manifests, because `fs.watch` can miss events. */
const POLL_INTERVAL_MS = 500;
const IGNORED_DIRECTORY = /^(\.|node_modules$)/;
const MANIFEST_FILE = /\.(ya?ml|json)$/;

interface ScanResult {
  /** Path, inode, size and modification time of every file, used to detect changes. */
  readonly fingerprint: string;
  /** Most recent file modification time, in Unix milliseconds. */
  readonly savedMs: number;
  /** The directories in which a change can occur. */
  readonly directories: readonly string[];
}

/**
 * Detects changes of a manifest file or directory. Changes between calls to `nextChange` are reported by the next call.
 */
export class ManifestWatcher {
  readonly #path: string;
  #lastFingerprint: string;

  constructor(path: string) {
    this.#path = path;
    this.#lastFingerprint = this.#scan().fingerprint;
  }

  #scan(): ScanResult {
    const parts: string[] = [];
    const directories: string[] = [];
    let savedMs = 0;
    const visit = (path: string): void => {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) return;
      savedMs = Math.max(savedMs, stats.mtimeMs);
      if (!stats.isDirectory()) return void parts.push(`${path} ${stats.ino} ${stats.size} ${stats.mtimeMs}`);
      directories.push(path);
      for (const entry of readdirSync(path, { withFileTypes: true })) {
        const isRelevant = entry.isDirectory() ? !IGNORED_DIRECTORY.test(entry.name) : MANIFEST_FILE.test(entry.name);
        if (isRelevant) visit(join(path, entry.name));
      }
    };
    visit(this.#path);
    if (directories.length === 0) directories.push(dirname(this.#path));
    return { fingerprint: parts.sort().join("\n"), savedMs, directories };
  }

  /**
   * Waits for the manifests to change and returns the latest modification time, in Unix milliseconds. Rejects with the
   * signal's reason if aborted.
   */
  async nextChange(signal: AbortSignal): Promise<number> {
    let wake = (): void => {};
    const watchers = this.#scan().directories.map((path): FSWatcher => watch(path, () => wake()));
    for (const watcher of watchers) watcher.on("error", () => {});
    signal.addEventListener("abort", () => wake(), { once: true });
    const pause = (ms: number): Promise<void> =>
      new Promise((resolve) => {
        const timer = setTimeout(resolve, ms);
        wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    try {
      for (;;) {
        if (signal.aborted) throw signal.reason as Error;
        let scan = this.#scan();
        if (scan.fingerprint === this.#lastFingerprint) {
          await pause(POLL_INTERVAL_MS);
          continue;
        }
        for (let before = ""; before !== scan.fingerprint; scan = this.#scan()) {
          before = scan.fingerprint;
          await new Promise((resolve) => setTimeout(resolve, DEBOUNCE_MS));
        }
        this.#lastFingerprint = scan.fingerprint;
        return scan.savedMs;
      }
    } finally {
      for (const watcher of watchers) watcher.close();
    }
  }
}
