import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { tryLock } from "../lock.ts";

/** Tools and images live outside the checkout, so that a fresh clone reuses them. */
export const CACHE: string = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "bulrush-e2e");

/** Writes a progress line to standard error, prefixed with the seconds since the process started. */
export function progress(text: string): void {
  process.stderr.write(`[${process.uptime().toFixed(0).padStart(4)}s] ${text}\n`);
}

/** Runs `action` while holding the named lock. The kernel releases the lock if the process dies. */
export async function withLock<T>(name: string, action: () => Promise<T>): Promise<T> {
  let unlock = await tryLock(name);
  if (unlock === undefined) progress(`Waiting for another process to release ${name}`);
  while (unlock === undefined) {
    await sleep(500);
    unlock = await tryLock(name);
  }
  try {
    return await action();
  } finally {
    unlock();
  }
}

/**
 * Returns the cache directory for `name` and the hash of `inputs`. On a miss, `fill` populates the empty directory
 * first. Safe across processes; an interrupted `fill` starts over on the next call.
 */
export async function cached(
  name: string,
  inputs: readonly (string | Buffer)[],
  fill: (directory: string) => Promise<unknown>,
): Promise<string> {
  const hash = createHash("sha256").update(process.arch);
  for (const input of inputs) hash.update("\0").update(input);
  const entry = `${name}-${hash.digest("hex").slice(0, 12)}`;
  const directory = join(CACHE, entry);
  const marker = join(directory, ".complete");
  if (existsSync(marker)) return directory;
  await withLock(entry, async () => {
    if (existsSync(marker)) return;
    progress(`Preparing ${name} in ${directory}`);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory, { recursive: true });
    const ticker = setInterval(() => progress(`Still preparing ${name}`), 30_000);
    await fill(directory).finally(() => clearInterval(ticker));
    writeFileSync(marker, "");
  });
  return directory;
}
