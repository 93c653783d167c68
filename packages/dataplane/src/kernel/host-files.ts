import {
  chmodSync,
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { hasCode, ignoreMissing } from "@bulrush/base";

/**
 * Access to small files that other processes on the host read. All calls are synchronous and throw `node:fs` errors.
 */
export interface HostFiles {
  /** Returns the file's content, or `undefined` if the file does not exist. */
  read(path: string): string | undefined;
  /** Returns the names in a directory, or an empty list if the directory does not exist. */
  list(directory: string): string[];
  /**
   * Replaces a file atomically, with mode 0644. Creates missing directories with mode 0755. With `isDurable`, waits
   * until the file is on disk.
   */
  write(path: string, text: string, options?: { readonly isDurable?: boolean }): void;
  /** Removes a file if it exists. */
  remove(path: string): void;
}

const DIRECTORY_MODE = 0o755;
const FILE_MODE = 0o644;

export function hostFiles(): HostFiles {
  return {
    read: (path) => unlessMissing(() => readFileSync(path, "utf8")),
    list: (directory) => unlessMissing(() => readdirSync(directory)) ?? [],
    write(path, text, { isDurable = false } = {}) {
      const directory = dirname(path);
      mkdirSync(directory, { recursive: true, mode: DIRECTORY_MODE });
      const tempPath = join(directory, `.${basename(path)}.new`.slice(0, 255));
      writeFileSync(tempPath, text, { flush: isDurable });
      // Set the mode explicitly, so that the umask does not affect it.
      chmodSync(tempPath, FILE_MODE);
      renameSync(tempPath, path);
      if (isDurable) syncDirectory(directory);
    },
    remove: (path) => rmSync(path, { force: true }),
  };
}

function syncDirectory(directory: string): void {
  const descriptor = openSync(directory, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    return hasCode(error, "ENOTDIR") ? undefined : ignoreMissing(error);
  }
}
