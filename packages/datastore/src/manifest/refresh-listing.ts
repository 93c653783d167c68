import { type BigIntStats, promises as fs } from "node:fs";
import { basename, dirname, relative } from "node:path";
import { compareCodePoints, hasCode } from "@bulrush/base";
import pMap from "p-map";
import { STAT_CONCURRENCY, type ManifestFile, type DirectoryListing, isManifestName, stampOf } from "./list-files.ts";

/**
 * Updates a directory listing by checking only the specified paths, so the number of stat calls depends on the number
 * of changes. Returns undefined if a full listing is needed: a directory changed, an untracked entry disappeared, or a
 * path could not be accessed.
 *
 * @param hinted Absolute paths for which a file event was received.
 * @param pending Additional absolute paths to check, which may already be absent from the listing.
 */
export async function refreshListing(
  root: string,
  listing: DirectoryListing,
  hinted: ReadonlySet<string>,
  pending: Iterable<string>,
): Promise<DirectoryListing | undefined> {
  if (listing.inaccessible.length > 0 || listing.problems.length > 0) return undefined;
  const filesByPath = new Map(listing.files.map((file) => [file.absolute, file]));
  const stats = new Map<string, BigIntStats | undefined>();
  let isComplete = true;
  const readStat = async (path: string): Promise<void> => {
    const stat = await fs.stat(path, { bigint: true }).catch((error: unknown) => {
      if (!hasCode(error, "ENOENT")) isComplete = false;
      return undefined;
    });
    stats.set(path, stat);
  };
  await pMap(new Set([...hinted, ...pending]), readStat, { concurrency: STAT_CONCURRENCY });
  if (!isComplete) return undefined;

  let hasNewFiles = false;
  for (const [absolute, stat] of stats) {
    if (listing.directories.has(absolute) || stat?.isDirectory() === true) return undefined;
    const wasListed = filesByPath.has(absolute);
    if (stat === undefined) {
      if (!wasListed && hinted.has(absolute)) return undefined;
      filesByPath.delete(absolute);
      continue;
    }
    const isManifest =
      stat.isFile() && isManifestName(basename(absolute)) && listing.directories.has(dirname(absolute));
    if (!isManifest) {
      if (wasListed) return undefined;
      continue;
    }
    const path = relative(root, absolute);
    const file: ManifestFile = { path, absolute, stamp: stampOf(stat), bytes: Number(stat.size) };
    filesByPath.set(absolute, file);
    hasNewFiles ||= !wasListed;
  }
  const files = [...filesByPath.values()];
  // The file list is already sorted by path unless files were added.
  if (hasNewFiles) files.sort((a, b) => compareCodePoints(a.path, b.path));
  return { ...listing, files };
}
