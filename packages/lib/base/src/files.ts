import { readdirSync, readFileSync } from "node:fs";
import { open, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { hasCode, ignoreMissing } from "./coded-error.ts";

interface ReplaceOptions {
  /** The new file's permissions, before the umask. */
  readonly mode: number;
  /** A path in the same directory. Defaults to {@link temporaryPath}. Calls that share one must not overlap. */
  readonly temporary?: string;
  /** Runs once the temporary file is complete, and cancels the write by throwing. */
  readonly beforeRename?: (temporary: string) => Promise<void>;
}

/** Returns the default path of a file's next version. The name is fixed, so that crashes do not accumulate files. */
export function temporaryPath(path: string): string {
  return `${path}.new`;
}

/**
 * Replaces or creates a file in an existing directory, atomically and durably: a crash or a full disk cannot corrupt the
 * previous version. Throws `node:fs` errors, and then leaves no temporary file.
 */
export async function replaceFile(path: string, content: string | Uint8Array, options: ReplaceOptions): Promise<void> {
  const { mode, temporary = temporaryPath(path), beforeRename } = options;
  // A leftover would keep its mode, or might be a symlink.
  await rm(temporary, { force: true });
  try {
    await writeFile(temporary, content, { mode, flag: "wx", flush: true });
    await beforeRename?.(temporary);
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    throw error;
  }
  await syncDirectory(dirname(path));
}

/** Syncs a directory to make its renames and removals durable. Throws `node:fs` errors. */
export async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, "r");
  await directory.sync().catch((error: unknown) => {
    // Some file systems do not support fsync on a directory, and there is no alternative.
    if (!hasCode(error, "EINVAL") && !hasCode(error, "ENOTSUP")) throw error;
  });
}

/** Returns the names in a directory, or none if it does not exist. Throws other `node:fs` errors. */
export function listDirectory(path: string): string[] {
  try {
    return readdirSync(path);
  } catch (error) {
    return ignoreMissing(error) ?? [];
  }
}

/** Returns a file's text, or undefined if it does not exist. Throws other `node:fs` errors. */
export function readIfExists(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    return ignoreMissing(error);
  }
}

/** Returns a file's text, or "" if it cannot be read. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
