import { createHash, randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { dirname, join } from "node:path";
import { Backoff, type Clock, hasCode, ignoreMissing, sleep } from "@bulrush/base";
import { DatastoreError } from "../../../api/errors.ts";
import { isTemporary, LOCK_CANDIDATE_PREFIX } from "./atomic-write.ts";
import { isStaleLock, type LockOwner, parseOwner, currentOwner } from "./lock-owner.ts";

/** The name of the lock file in the manifest directory. */
export const LOCK_NAME = ".bulrush.lock";

export interface LockOptions {
  readonly clock: Clock;
  /** How long to wait for another process to release the lock. */
  readonly timeoutMs: number;
}

export interface FileLock {
  /** True if a stale lock was broken, in which case its owner may have left temporary files. */
  readonly wasAbandoned: boolean;
  /** Returns false if the lock was released, or if another process considered it stale and broke it. */
  isHeld(): Promise<boolean>;
  release(): Promise<void>;
}

/**
 * Acquires the directory's lock file, {@link LOCK_NAME}, which identifies its owner. The file is written under a
 * temporary name and then hard-linked, so it is never visible without its contents.
 *
 * @throws DatastoreError DATASTORE_LOCKED, naming the owner, if the lock is not released within the timeout.
 */
export async function acquireLock(directory: string, { clock, timeoutMs }: LockOptions): Promise<FileLock> {
  const path = join(directory, LOCK_NAME);
  const owner = currentOwner(randomBytes(8).toString("hex"));
  const candidate = join(directory, `${LOCK_CANDIDATE_PREFIX}${owner.token}.tmp`);
  const backoff = new Backoff({ initialMs: 5, maxMs: 200 }, Math.random);
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let wasAbandoned = false;
  try {
    await fs.writeFile(candidate, JSON.stringify(owner), { flag: "wx" });
    while (!(await tryLink(candidate, path))) {
      const holder = await readHolder(path);
      if (holder === undefined) continue;
      if (isStaleLock(holder.owner, owner, clock.nowMs() - holder.sinceMs)) {
        if (await breakStaleLock(path, holder.text, { candidate, owner, clock })) {
          wasAbandoned = true;
          continue;
        }
      }
      if (clock.monotonicMs() >= deadlineMs) throw lockTimeoutError(path, holder);
      await sleep(clock, backoff.nextMs());
    }
  } finally {
    await fs.rm(candidate, { force: true }).catch(() => {});
  }
  const isHeld = async (): Promise<boolean> => (await readHolder(path))?.owner?.token === owner.token;
  return {
    wasAbandoned,
    isHeld,
    release: async () => {
      if (await isHeld()) await fs.rm(path, { force: true });
    },
  };
}

/** Removes the temporary files left by a killed writer. The caller must hold the directory lock. */
export async function removeTemporaryFiles(directory: string, nowMs: number): Promise<void> {
  for (const entry of await fs.readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile() || !isTemporary(entry.name)) continue;
    const path = join(entry.parentPath, entry.name);
    if (entry.name.startsWith(LOCK_CANDIDATE_PREFIX)) {
      // A live process may be waiting for the lock with this file.
      const holder = await readHolder(path).catch(() => undefined);
      if (holder === undefined || !isStaleLock(holder.owner, currentOwner(""), nowMs - holder.sinceMs)) continue;
    }
    await fs.rm(path, { force: true });
  }
}

interface Holder {
  readonly text: string;
  readonly owner: LockOwner | undefined;
  readonly sinceMs: number;
}

async function readHolder(path: string): Promise<Holder | undefined> {
  const [text, stat] = await Promise.all([
    fs.readFile(path, "utf8").catch(ignoreMissing),
    fs.stat(path).catch(ignoreMissing),
  ]);
  return text === undefined || stat === undefined
    ? undefined
    : { text, owner: parseOwner(text), sinceMs: stat.mtimeMs };
}

async function tryLink(from: string, to: string): Promise<boolean> {
  try {
    await fs.link(from, to);
    return true;
  } catch (error) {
    if (hasCode(error, "EEXIST")) return false;
    throw error;
  }
}

interface Contender {
  /** The path of the temporary file that identifies this process as the prospective lock owner. */
  readonly candidate: string;
  readonly owner: LockOwner;
  readonly clock: Clock;
}

/**
 * Removes a stale lock file and returns true on success.
 *
 * Several processes may try this concurrently, and a live process may already have replaced the lock. To be safe, a
 * process first links a guard file named after the stale lock's unique contents, and then checks the contents again. A
 * guard left by a dead process is removed recursively in the same way.
 */
async function breakStaleLock(path: string, text: string, contender: Contender): Promise<boolean> {
  const name = createHash("sha256").update(text).digest("hex").slice(0, 32);
  const guard = join(dirname(path), `${LOCK_CANDIDATE_PREFIX}${name}.tmp`);
  if (!(await tryLink(contender.candidate, guard))) {
    const other = await readHolder(guard);
    if (other !== undefined && isStaleLock(other.owner, contender.owner, contender.clock.nowMs() - other.sinceMs))
      await breakStaleLock(guard, other.text, contender);
    return false;
  }
  try {
    if ((await fs.readFile(path, "utf8").catch(ignoreMissing)) !== text) return false;
    await fs.rm(path, { force: true });
    return true;
  } finally {
    await fs.rm(guard, { force: true });
  }
}

function lockTimeoutError(path: string, { owner, sinceMs }: Holder): DatastoreError {
  const holder = owner === undefined ? "an unknown process" : `process ${owner.pid} on ${owner.host}`;
  const message = `held by ${holder} since ${new Date(sinceMs).toISOString()}`;
  return new DatastoreError(`Timed out waiting for lock "${path}", ${message}`, {
    code: "DATASTORE_LOCKED",
    op: "Write manifests",
    data: { path, ...(owner !== undefined && { pid: owner.pid, host: owner.host }) },
  });
}
