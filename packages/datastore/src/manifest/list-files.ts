import { type BigIntStats, promises as fs } from "node:fs";
import { join } from "node:path";
import { compareCodePoints, hasCode, messageOf } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import pMap from "p-map";
import { DatastoreError } from "../api/errors.ts";

/** Maximum number of files that are open at once. Concurrent calls use half the CPU time of sequential calls. */
export const FILE_CONCURRENCY = 32;
/**
 * Maximum number of concurrent stat calls, which hold no file descriptor. Each round of calls waits for a turn of the
 * event loop, which is long in a busy process.
 */
export const STAT_CONCURRENCY = 1024;

/** A manifest file in a directory listing. */
export interface ManifestFile {
  /** The slash-separated path relative to the root directory. */
  readonly path: string;
  readonly absolute: string;
  /** A stat fingerprint that changes when the file is written or replaced. */
  readonly stamp: string;
  readonly bytes: number;
}

export interface DirectoryListing {
  /** The manifest files, in byte order of path. */
  readonly files: readonly ManifestFile[];
  /** Maps the root and each subdirectory to its device and inode, which reveal when a directory is replaced. */
  readonly directories: ReadonlyMap<string, string>;
  /** The relative paths of files and directories that exist but could not be accessed. */
  readonly inaccessible: readonly string[];
  readonly problems: readonly Problem[];
}

const MANIFEST = /^[^.].*\.(?:ya?ml|json)$/i;
/** Maximum directory depth, counting the root. */
const MAX_DEPTH = 16;

export function isManifestName(name: string): boolean {
  return MANIFEST.test(name);
}

/**
 * Recursively lists the `.yaml`, `.yml` and `.json` files in a directory, following symlinks. Skips names that start
 * with a dot, such as editor swap files and the internal directories of a mounted ConfigMap. A directory that several
 * links lead to is listed once.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND or DATASTORE_FAILED if the root cannot be listed.
 */
export async function listManifestFiles(root: string, maxFiles: number): Promise<DirectoryListing> {
  const files: ManifestFile[] = [];
  const directories = new Map<string, string>();
  const visited = new Set<string>();
  const inaccessible: string[] = [];
  const problems: Problem[] = [];
  const report = (path: string, message: string, effect?: string): void => {
    const source = { file: path, document: 0, line: 0 };
    problems.push({ severity: "error", message, source, ...(effect !== undefined && { effect }) });
  };
  const walk = async (absolute: string, path: string, depth: number): Promise<void> => {
    const identity = identityOf(await fs.stat(absolute, { bigint: true }));
    if (visited.has(identity)) return;
    visited.add(identity);
    directories.set(absolute, identity);
    const names = (await fs.readdir(absolute)).filter((name) => !name.startsWith(".")).sort(compareCodePoints);
    const statOf = (name: string) =>
      fs.stat(join(absolute, name), { bigint: true }).catch((error: unknown) => ({ error }));
    const stats = await pMap(names, statOf, { concurrency: STAT_CONCURRENCY });
    for (const [i, name] of names.entries()) {
      const child = path === "" ? name : `${path}/${name}`;
      const childAbsolute = join(absolute, name);
      try {
        const stat = stats[i] as (typeof stats)[number];
        if ("error" in stat) throw stat.error;
        if (stat.isDirectory()) {
          if (depth < MAX_DEPTH) await walk(childAbsolute, child, depth + 1);
          else report(child, `More than ${MAX_DEPTH} directories deep`, "ignored");
        } else if (stat.isFile() && isManifestName(name)) {
          files.push({ path: child, absolute: childAbsolute, stamp: stampOf(stat), bytes: Number(stat.size) });
        }
      } catch (error) {
        // The entry was removed after readdir, or is a dangling symlink.
        if (hasCode(error, "ENOENT")) continue;
        inaccessible.push(child);
        report(child, `Cannot access the path: ${messageOf(error)}`);
      }
    }
  };
  try {
    await walk(root, "", 1);
  } catch (error) {
    throw asDatastoreError(root, error);
  }
  files.sort((a, b) => compareCodePoints(a.path, b.path));
  const excess = files.splice(maxFiles);
  for (const { path } of excess) report(path, `More than ${maxFiles} files`, "ignored");
  return { files, directories, inaccessible, problems };
}

function identityOf(stat: BigIntStats): string {
  return `${stat.dev}:${stat.ino}`;
}

/** Returns a file's stat fingerprint: its device, inode, size, mtime and ctime. */
export function stampOf(stat: BigIntStats): string {
  return `${identityOf(stat)}:${stat.size}:${stat.mtimeNs}:${stat.ctimeNs}`;
}

/** Wraps a file system read error as DATASTORE_NOT_FOUND for a missing path, or DATASTORE_FAILED otherwise. */
export function asDatastoreError(path: string, cause: unknown): DatastoreError {
  const isMissing = hasCode(cause, "ENOENT") || hasCode(cause, "ENOTDIR");
  const message = isMissing ? `No such file or directory: "${path}"` : `Cannot read "${path}": ${messageOf(cause)}`;
  return new DatastoreError(message, {
    code: isMissing ? "DATASTORE_NOT_FOUND" : "DATASTORE_FAILED",
    op: "Read manifests",
    cause,
    data: { path },
  });
}
