import { compareCodePoints } from "@bulrush/base";
import type { ManifestResource, Problem } from "@bulrush/convert";
import type { ManifestFile } from "../../manifest/list-files.ts";
import type { ParsedManifest } from "../../manifest/parse.ts";

/**
 * A missing manifest file may have been renamed if a new file has the same size. The delay before its resources are
 * removed is then multiplied by this factor.
 */
const RENAME_FACTOR = 300;

interface FileState extends ParsedManifest {
  /** The stat fingerprint of the file when it was last read. */
  readonly stamp: string;
  readonly bytes: number;
}

interface PendingChange {
  readonly stamp: string;
  readonly sinceMs: number;
}

/** How long a file must remain unchanged or missing before the change is accepted. */
export interface SettleTimes {
  /** How long a modified manifest file must stay unchanged before it is read, to avoid reading a partial write. */
  readonly settleMs: number;
  /**
   * How long a manifest file must stay missing or empty before its resources are deleted. Editors briefly move or
   * truncate a file when they save it.
   */
  readonly removalMs: number;
}

/** The changed manifest files that can be read now, and when to check again on files that may still be changing. */
export interface FilesToRead {
  readonly read: readonly ManifestFile[];
  /** Milliseconds until files that may still be changing should be checked again, or undefined if there are none. */
  readonly recheckMs: number | undefined;
}

/** Tracks the state of each manifest file by path, and decides which files need reading. */
export class ManifestFiles {
  readonly #times: SettleTimes;
  readonly #states = new Map<string, FileState>();
  readonly #waiting = new Map<string, PendingChange>();
  /** The tracked paths in byte order. Reset to undefined when a file is added or removed. */
  #sortedPaths: readonly string[] | undefined;
  #version = 0;
  #isFirst = true;

  constructor(times: SettleTimes) {
    this.#times = times;
  }

  /** A counter that increases whenever `contents` or `problems` may have changed. */
  get version(): number {
    return this.#version;
  }

  /** The paths of files that may still be changing. The caller must stat them again before the next `update`. */
  get waiting(): Iterable<string> {
    return this.#waiting.keys();
  }

  /**
   * Compares a complete directory listing with the tracked files and returns the files to read. A changed file is
   * returned only once it has stopped changing, except in the first listing. Files at or under an `inaccessible` path
   * keep their previous state.
   */
  update(found: readonly ManifestFile[], nowMs: number, inaccessible: readonly string[] = []): FilesToRead {
    const read: ManifestFile[] = [];
    let recheckMs: number | undefined;
    const isSettled = (path: string, stamp: string, delayMs: number): boolean => {
      const waiting = this.#waiting.get(path);
      const sinceMs = waiting?.stamp === stamp ? waiting.sinceMs : nowMs;
      const remainingMs = delayMs - (nowMs - sinceMs);
      if (remainingMs <= 0) {
        this.#waiting.delete(path);
        return true;
      }
      this.#waiting.set(path, { stamp, sinceMs });
      recheckMs = Math.min(recheckMs ?? remainingMs, remainingMs);
      return false;
    };
    const paths = new Set<string>();
    for (const file of found) {
      paths.add(file.path);
      const state = this.#states.get(file.path);
      if (state?.stamp === file.stamp) {
        this.#waiting.delete(file.path);
        continue;
      }
      const delayMs = file.bytes === 0 ? this.#times.removalMs : this.#times.settleMs;
      if (this.#isFirst || isSettled(file.path, file.stamp, delayMs)) read.push(file);
    }
    // A renamed file stays in effect until it has been read under its new name, which may take several scans.
    const newSizes = new Set(found.filter(({ path }) => !this.#states.has(path)).map(({ bytes }) => bytes));
    for (const [path, { bytes }] of this.#states) {
      if (paths.has(path) || isUnder(path, inaccessible)) continue;
      if (isSettled(path, "", this.#times.removalMs * (newSizes.has(bytes) ? RENAME_FACTOR : 1))) this.#remove(path);
      else recheckMs = Math.min(recheckMs ?? Infinity, this.#times.removalMs);
    }
    for (const path of this.#waiting.keys()) {
      if (!paths.has(path) && !this.#states.has(path)) this.#waiting.delete(path);
    }
    this.#isFirst = false;
    return { read, recheckMs };
  }

  /** Marks a file as still being parsed, so that the next `update` returns it again. */
  postpone(file: ManifestFile): void {
    this.#waiting.set(file.path, { stamp: file.stamp, sinceMs: -Infinity });
  }

  /** Records the resources of a manifest file that take effect, and its problems. */
  setContents({ path, stamp, bytes }: Omit<ManifestFile, "absolute">, parsed: ParsedManifest): void {
    this.#version++;
    if (!this.#states.has(path)) this.#sortedPaths = undefined;
    this.#states.set(path, { stamp, bytes, ...parsed });
  }

  has(path: string): boolean {
    return this.#states.has(path);
  }

  /** Returns the resources of each file, in byte order of path. */
  contents(): readonly (readonly ManifestResource[])[] {
    return this.#sorted().map((state) => state.resources);
  }

  problems(): readonly Problem[] {
    return this.#sorted().flatMap((state) => state.problems);
  }

  #remove(path: string): void {
    this.#states.delete(path);
    this.#sortedPaths = undefined;
    this.#version++;
  }

  #sorted(): readonly FileState[] {
    this.#sortedPaths ??= [...this.#states.keys()].sort(compareCodePoints);
    return this.#sortedPaths.map((path) => this.#states.get(path) as FileState);
  }
}

/** Returns whether `path` is one of `prefixes`, or is in one of those directories. */
export function isUnder(path: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => path === prefix || path.startsWith(`${prefix}/`));
}
