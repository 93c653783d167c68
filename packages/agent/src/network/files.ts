import { lstat, mkdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { ignoreMissing } from "@bulrush/base";
import { replaceFile } from "@bulrush/base/files";

/** Returns the file's text, or `undefined` if it does not exist. */
export function readText(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").catch(ignoreMissing);
}

/**
 * Returns a file's modification time in Unix milliseconds, or `undefined` if it does not exist. Does not follow a
 * symlink, whose target may be a host path that is not mounted in the agent's container.
 */
export async function modifiedAtMs(path: string): Promise<number | undefined> {
  return (await lstat(path).catch(ignoreMissing))?.mtimeMs;
}

/**
 * Replaces a file atomically and durably, unless it already has this content. Calls for one directory must not overlap,
 * because they share one temporary file name. The fixed name keeps crashes from accumulating temporary files.
 */
export async function ensureFile(path: string, content: string | Buffer, mode: number): Promise<void> {
  if ((await readFile(path).catch(ignoreMissing))?.equals(Buffer.from(content))) return;
  await mkdir(dirname(path), { recursive: true });
  await replaceFile(path, content, { mode, temporary: join(dirname(path), ".bulrush.tmp") });
}

/** Removes files in order and returns the paths that existed. */
export async function removeFiles(paths: readonly string[], options = { recursive: false }): Promise<string[]> {
  const removed: string[] = [];
  for (const path of paths) await rm(path, options).then(() => removed.push(path), ignoreMissing);
  return removed;
}
