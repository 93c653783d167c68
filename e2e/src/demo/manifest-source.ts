import { copyFileSync, type FSWatcher, mkdirSync, readdirSync, renameSync, statSync, watch } from "node:fs";
import { basename, dirname, join } from "node:path";

/** Debounce interval. File changes that follow each other within this interval are reported as one change. */
const DEBOUNCE_MS = 15;
/** Interval for polling the manifests, because `fs.watch` can miss events. */
const POLL_INTERVAL_MS = 500;

interface ScanResult {
  /** Path, inode, size and modification time of every file, used to detect changes. */
  readonly fingerprint: string;
  /** Most recent file modification time, in Unix milliseconds. */
  readonly savedMs: number;
}

/**
 * Provides the manifest directory that Typha watches, and detects changes. A single manifest file is mirrored into a
 * temporary directory. Changes made between calls to `nextChange` are reported by the next call.
 */
export class ManifestSource {
  readonly directory: string;
  readonly #path: string;
  readonly #isFile: boolean;
  #lastFingerprint: string;

  constructor(path: string, workDir: string) {
    this.#path = path;
    this.#isFile = statSync(path).isFile();
    this.directory = this.#isFile ? join(workDir, "manifests") : path;
    if (this.#isFile) {
      mkdirSync(this.directory, { recursive: true });
      this.#copy();
    }
    this.#lastFingerprint = this.#scan().fingerprint;
  }

  #copy(): void {
    if (statSync(this.#path, { throwIfNoEntry: false }) === undefined) return;
    const target = join(this.directory, basename(this.#path));
    copyFileSync(this.#path, `${target}.new`);
    renameSync(`${target}.new`, target);
  }

  #scan(): ScanResult {
    const parts: string[] = [];
    let savedMs = 0;
    const visit = (path: string): void => {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) return;
      savedMs = Math.max(savedMs, stats.mtimeMs);
      parts.push(`${path} ${stats.ino} ${stats.size} ${stats.mtimeMs}`);
      if (stats.isDirectory()) for (const name of readdirSync(path).sort()) visit(join(path, name));
    };
    visit(this.#path);
    return { fingerprint: parts.join("\n"), savedMs };
  }

  #directories(): string[] {
    if (this.#isFile) return [dirname(this.#path)];
    const directories: string[] = [];
    const visit = (path: string): void => {
      if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) return;
      directories.push(path);
      for (const entry of readdirSync(path, { withFileTypes: true }))
        if (entry.isDirectory()) visit(join(path, entry.name));
    };
    visit(this.#path);
    return directories;
  }

  /**
   * Waits for the manifests to change and returns the latest modification time, in Unix milliseconds. Rejects with the
   * signal's reason if aborted.
   */
  async nextChange(signal: AbortSignal): Promise<number> {
    let wake = (): void => {};
    const watchers = this.#directories().map((path): FSWatcher => watch(path, () => wake()));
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
        if (this.#isFile) this.#copy();
        return scan.savedMs;
      }
    } finally {
      for (const watcher of watchers) watcher.close();
    }
  }
}
