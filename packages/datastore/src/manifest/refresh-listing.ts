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
  const added: ManifestFile[] = [];
  for (const [absolute, stat] of stats) {
    const isManifest = isManifestName(basename(absolute)) && listing.directories.has(dirname(absolute));
    if (listing.directories.has(absolute) || stat?.isDirectory() === true) isComplete = false;
    else if (stat === undefined) isComplete &&= filesByPath.delete(absolute) || !hinted.has(absolute);
    else if (stat.isFile() && isManifest) {
      const path = relative(root, absolute);
      const file = { path, absolute, stamp: stampOf(stat), bytes: Number(stat.size) };
      if (!filesByPath.has(absolute)) added.push(file);
      filesByPath.set(absolute, file);
    } else if (filesByPath.has(absolute)) isComplete = false;
  }
  if (!isComplete) return undefined;
  const files = [...filesByPath.values()];
  // The file list is already sorted by path unless files were added.
  if (added.length > 0) files.sort((a, b) => compareCodePoints(a.path, b.path));
  return { ...listing, files };
}
