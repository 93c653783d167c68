import { promises as fs } from "node:fs";
import { join } from "node:path";
import { isTemporary, LOCK_CANDIDATE_PREFIX } from "./atomic-write.ts";
import { isStaleLock, parseOwner, currentOwner } from "./lock-owner.ts";

/** Removes the temporary files left by a killed writer. The caller must hold the directory lock. */
export async function removeLeftovers(directory: string, nowMs: number): Promise<void> {
  for (const entry of await fs.readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile() || !isTemporary(entry.name)) continue;
    const path = join(entry.parentPath, entry.name);
    const isLockCandidate = entry.name.startsWith(LOCK_CANDIDATE_PREFIX);
    if (!isLockCandidate || (await isOrphaned(path, nowMs))) await fs.rm(path, { force: true });
  }
}

/** Returns true if the process that created this temporary lock file is presumed dead. */
async function isOrphaned(path: string, nowMs: number): Promise<boolean> {
  try {
    const [text, { mtimeMs }] = await Promise.all([fs.readFile(path, "utf8"), fs.stat(path)]);
    return isStaleLock(parseOwner(text), currentOwner(""), nowMs - mtimeMs);
  } catch {
    // The process that created the temporary lock file has probably removed it already.
    return false;
  }
}
