import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { dirname, join } from "node:path";
import { ignoreMissing } from "@bulrush/base";
import { replaceFile, syncDirectory } from "@bulrush/base/files";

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

/**
 * Replaces a file atomically and durably, or deletes it if `text` is undefined. Follows a symlink, and keeps the mode
 * and, if permitted, the owner.
 *
 * @param beforeCommit Runs just before the file changes, and cancels the write by throwing.
 */
export async function writeAtomically(
  path: string,
  text: string | Uint8Array | undefined,
  beforeCommit?: () => Promise<void>,
): Promise<void> {
  if (text === undefined) {
    await beforeCommit?.();
    await fs.rm(path);
    return syncDirectory(dirname(path));
  }
  const target = (await fs.realpath(path).catch(ignoreMissing)) ?? path;
  const createdDirectory = await fs.mkdir(dirname(target), { recursive: true });
  if (createdDirectory !== undefined) await syncDirectory(dirname(createdDirectory));
  const temporary = join(dirname(target), `${TEMPORARY_PREFIX}${randomBytes(8).toString("hex")}${TEMPORARY_SUFFIX}`);
  const existing = await fs.stat(target).catch(ignoreMissing);
  const beforeRename = async (): Promise<void> => {
    if (existing !== undefined) {
      await fs.chmod(temporary, existing.mode & 0o7777);
      await fs.chown(temporary, existing.uid, existing.gid).catch(() => {});
    }
    await beforeCommit?.();
  };
  await replaceFile(target, text, { mode: existing?.mode ?? 0o666, temporary, beforeRename });
}
