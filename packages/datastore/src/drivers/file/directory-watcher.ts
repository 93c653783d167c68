import { type FSWatcher, watch } from "node:fs";
import { join } from "node:path";

/**
 * Watches a set of directories with `fs.watch`. Events are only hints: the periodic scan catches changes that a failed
 * or stale watch misses.
 */
export class DirectoryWatcher {
  readonly #onHint: (path: string | undefined) => void;
  readonly #watches = new Map<string, { readonly identity: string; readonly watcher: FSWatcher }>();

  /** @param onHint Called with the path that may have changed, or undefined if the path is unknown. */
  constructor(onHint: (path: string | undefined) => void) {
    this.#onHint = onHint;
  }

  /** Sets the watched directories, as a map from path to inode identity. Reopens the watch on a replaced directory. */
  setDirectories(directories: ReadonlyMap<string, string>): void {
    for (const [path, { identity, watcher }] of this.#watches) {
      if (directories.get(path) === identity) continue;
      watcher.close();
      this.#watches.delete(path);
    }
    for (const [path, identity] of directories) {
      if (!this.#watches.has(path)) this.#add(path, identity);
    }
  }

  close(): void {
    this.setDirectories(new Map());
  }

  #add(path: string, identity: string): void {
    try {
      const watcher = watch(path, { persistent: false }, (_, name) =>
        this.#onHint(name === null ? undefined : join(path, name)),
      );
      watcher.on("error", () => {
        watcher.close();
        if (this.#watches.get(path)?.watcher === watcher) this.#watches.delete(path);
      });
      this.#watches.set(path, { identity, watcher });
    } catch {
      // The inotify limit was reached or the directory was removed. The periodic scan still detects changes.
    }
  }
}
