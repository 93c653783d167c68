import { promises as fs } from "node:fs";
import { dirname, join } from "node:path";
import { messageOf } from "@bulrush/base";
import { DatastoreError, type DatastoreErrorCode } from "../../../api/errors.ts";
import { stampOf } from "../../../manifest/list-files.ts";
import { ignoreMissing, type PreparedFile, prepareFile, syncDirectory } from "./atomic-write.ts";

interface PendingFile {
  /** The path with symlinks resolved. Writing to this path preserves the symlinks. */
  readonly target: string;
  /** The stat fingerprint of the file when it was read, or undefined if the file did not exist. */
  readonly stamp: string | undefined;
  /** The new file contents, or undefined to delete the file. */
  text: string | undefined;
  isChanged: boolean;
}

/** The result of writing the buffered manifest edits to disk, by file path. */
export interface FlushResult {
  /** The new stat fingerprint of each written file, or undefined for a deleted file. */
  readonly stamps: ReadonlyMap<string, string | undefined>;
  readonly failures: ReadonlyMap<string, DatastoreError>;
}

/** Buffers edits to manifest files so that each file is read once and written once per flush. */
export class PendingFiles {
  readonly #directory: string;
  readonly #maxFileBytes: number;
  readonly #pending = new Map<string, PendingFile>();

  constructor(directory: string, maxFileBytes: number) {
    this.#directory = directory;
    this.#maxFileBytes = maxFileBytes;
  }

  /** Returns the file's contents including pending edits, or undefined if the file does not exist. */
  async read(path: string): Promise<string | undefined> {
    return (await this.#entry(path)).text;
  }

  /** Returns the file's stat fingerprint from when it was read, or undefined if it is missing or has not been read. */
  stampOf(path: string): string | undefined {
    return this.#pending.get(path)?.stamp;
  }

  /**
   * Sets the contents to write at the next flush. Undefined deletes the file. Rejects if the size limit is exceeded.
   */
  async set(path: string, text: string | undefined): Promise<void> {
    if (text !== undefined && Buffer.byteLength(text) > this.#maxFileBytes) {
      const message = `Cannot write "${path}": the file would exceed ${this.#maxFileBytes} bytes`;
      throw new DatastoreError(message, { code: "DATASTORE_INVALID", op: "Write manifests", data: { path } });
    }
    const pending = await this.#entry(path);
    pending.text = text;
    pending.isChanged = true;
  }

  /**
   * Writes all changed files. A file that another process modified since it was read is skipped and fails with
   * DATASTORE_CONFLICT. `mayCommit` is checked after all temporary files are synced and before the first rename.
   */
  async flush(mayCommit: () => Promise<boolean>): Promise<FlushResult> {
    const failures = new Map<string, DatastoreError>();
    const stamps = new Map<string, string | undefined>();
    const entries = [...this.#pending].filter(([, { isChanged }]) => isChanged);
    this.#pending.clear();
    if (entries.length === 0) return { stamps, failures };
    const attempt = async (path: string, work: () => Promise<void>): Promise<void> => {
      try {
        if (!failures.has(path)) await work();
      } catch (error) {
        failures.set(path, asWriteError(path, error));
      }
    };
    const prepared = new Map<string, PreparedFile>();
    const directories = new Set<string>();
    const prepare = async (path: string, { target, text }: PendingFile): Promise<void> => {
      if (text === undefined) return;
      const created = await fs.mkdir(dirname(target), { recursive: true });
      if (created !== undefined) directories.add(dirname(created));
      prepared.set(path, await prepareFile(target, text));
    };
    await Promise.all(entries.map(([path, pending]) => attempt(path, () => prepare(path, pending))));
    if (!(await mayCommit())) {
      const lockLost = new DatastoreError("Lost the lock on the datastore directory to another writer", {
        code: "DATASTORE_CONFLICT",
      });
      for (const [path] of entries) failures.set(path, lockLost);
    }
    for (const [path, { target, stamp, text }] of entries) {
      await attempt(path, async () => {
        if ((await stampAt(target)) !== stamp) throw concurrentEditError(path);
        if (text === undefined) await fs.rm(join(this.#directory, path), { force: true });
        else await prepared.get(path)?.commit();
        directories.add(text === undefined ? dirname(join(this.#directory, path)) : dirname(target));
        stamps.set(path, text === undefined ? undefined : await stampAt(target));
      });
      if (failures.has(path)) await prepared.get(path)?.discard();
    }
    for (const directory of directories) {
      try {
        await syncDirectory(directory);
      } catch (error) {
        // Syncing the directory failed, so any renamed file could be lost on power failure. Report every write as
        // failed.
        for (const [path] of entries) failures.set(path, asWriteError(path, error));
      }
    }
    return { stamps, failures };
  }

  async #entry(path: string): Promise<PendingFile> {
    let pending = this.#pending.get(path);
    if (pending === undefined) this.#pending.set(path, (pending = await this.#open(path)));
    return pending;
  }

  async #open(path: string): Promise<PendingFile> {
    const fullPath = join(this.#directory, path);
    try {
      const target = (await fs.realpath(fullPath).catch(ignoreMissing)) ?? fullPath;
      for (;;) {
        const stamp = await stampAt(target);
        if (stamp === undefined) return { target, stamp, text: undefined, isChanged: false };
        const text = new TextDecoder("utf-8", { fatal: true }).decode(await fs.readFile(target));
        if ((await stampAt(target)) === stamp) return { target, stamp, text, isChanged: false };
      }
    } catch (error) {
      throw asWriteError(path, error);
    }
  }
}

/** Returns the conflict error for a file modified by a process that ignores the lock, such as an editor or git. */
export function concurrentEditError(path: string): DatastoreError {
  const message = `"${path}" was modified by another process; retry the operation`;
  return new DatastoreError(message, { code: "DATASTORE_CONFLICT", op: "Write manifests", data: { path } });
}

async function stampAt(path: string): Promise<string | undefined> {
  const stat = await fs.stat(path, { bigint: true }).catch(ignoreMissing);
  return stat === undefined ? undefined : stampOf(stat);
}

const CODES: Readonly<Record<string, DatastoreErrorCode>> = {
  EACCES: "DATASTORE_UNAUTHORIZED",
  EPERM: "DATASTORE_UNAUTHORIZED",
  EROFS: "DATASTORE_UNAUTHORIZED",
  ENOENT: "DATASTORE_NOT_FOUND",
};

/** Wraps a file system error in a DatastoreError whose code matches the errno. */
export function asWriteError(path: string, cause: unknown): DatastoreError {
  if (cause instanceof DatastoreError) return cause;
  const errno = cause instanceof Error && "code" in cause ? String(cause.code) : "";
  return new DatastoreError(`Cannot write "${path}": ${messageOf(cause)}`, {
    code: CODES[errno] ?? "DATASTORE_FAILED",
    op: "Write manifests",
    cause,
    data: { path },
  });
}
