import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { dirname, join } from "node:path";
import { hasCode } from "@bulrush/base";

/** The name prefix of the writer's lock and temporary files. Readers skip names that start with a dot. */
const INTERNAL_PREFIX = ".bulrush";
const TEMPORARY_PREFIX = `${INTERNAL_PREFIX}-`;
const TEMPORARY_SUFFIX = ".tmp";
/** The name prefix of the temporary files that a process creates while acquiring the lock. */
export const LOCK_CANDIDATE_PREFIX: string = `${TEMPORARY_PREFIX}lock-`;

export function isTemporary(name: string): boolean {
  return name.startsWith(TEMPORARY_PREFIX) && name.endsWith(TEMPORARY_SUFFIX);
}

/** Returns true for the writer's lock and temporary files, which never affect the datastore contents. */
export function isInternalFile(name: string): boolean {
  return name.startsWith(INTERNAL_PREFIX);
}

/** A temporary file that has been written and synced but not yet renamed to its target. */
export interface PreparedFile {
  /** Atomically renames the temporary file to its target. Call `syncDirectory` to make the rename durable. */
  commit(): Promise<void>;
  /** Removes the temporary file. Never rejects. */
  discard(): Promise<void>;
}

/**
 * Writes `text` to a temporary file next to `path` and syncs it to disk. If `path` exists, copies its mode and, if
 * permitted, its owner.
 */
export async function prepareFile(path: string, text: string): Promise<PreparedFile> {
  const temporary = join(dirname(path), `${TEMPORARY_PREFIX}${randomBytes(8).toString("hex")}${TEMPORARY_SUFFIX}`);
  const discard = (): Promise<void> => fs.rm(temporary, { force: true }).catch(() => {});
  try {
    const existing = await fs.stat(path).catch(ignoreMissing);
    const handle = await fs.open(temporary, "wx", 0o666);
    try {
      await handle.writeFile(text);
      if (existing !== undefined) {
        await handle.chmod(existing.mode & 0o7777);
        const created = await handle.stat();
        if (created.uid !== existing.uid || created.gid !== existing.gid)
          await handle.chown(existing.uid, existing.gid).catch(() => {});
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
  } catch (error) {
    await discard();
    throw error;
  }
  return { commit: () => fs.rename(temporary, path), discard };
}

/** Syncs a directory to make its renames and removals durable. */
export async function syncDirectory(path: string): Promise<void> {
  const handle = await fs.open(path, "r");
  try {
    await handle.sync();
  } catch (error) {
    // Some file systems do not support fsync on a directory, and there is no alternative.
    if (!hasCode(error, "EINVAL") && !hasCode(error, "ENOTSUP")) throw error;
  } finally {
    await handle.close();
  }
}

/** Returns undefined for ENOENT and rethrows any other error. For use with `Promise.catch`. */
export function ignoreMissing(error: unknown): undefined {
  if (!hasCode(error, "ENOENT")) throw error;
}
