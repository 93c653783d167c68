import { basename } from "node:path";
import { isInternalFile } from "./write/atomic-write.ts";

/**
 * Maximum number of changed paths to check individually. With more changes, a full directory scan is faster, and the
 * kernel may also have dropped inotify events.
 */
const MAX_PATHS = 1000;

/** Collects the paths that may have changed since the last scan. `#paths` is undefined when a full scan is needed. */
export class Hints {
  #paths: Set<string> | undefined;

  /** Records a changed path, or undefined if the path is unknown. Returns true if the change requires a scan. */
  add(path: string | undefined): boolean {
    const name = path === undefined ? "" : basename(path);
    if (isInternalFile(name)) return false;
    // A hidden name may be a symlink that swaps the whole directory, such as a ConfigMap's `..data`.
    if (path === undefined || name.startsWith(".")) this.#paths = undefined;
    else this.#paths?.add(path);
    if (this.#paths !== undefined && this.#paths.size > MAX_PATHS) this.#paths = undefined;
    return true;
  }

  /** Returns the file paths that changed since the last call, or undefined if the whole directory must be scanned. */
  take(): ReadonlySet<string> | undefined {
    const paths = this.#paths;
    this.#paths = new Set();
    return paths;
  }
}
