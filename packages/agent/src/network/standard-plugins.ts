import { hash } from "node:crypto";
import { lstat, readFile } from "node:fs/promises";
import { join } from "node:path";
import { ignoreMissing } from "@bulrush/base";
import { ensureFile, readText, removeFiles } from "./files.ts";

/** The CNI plugins to install. containerd runs `loopback` for every pod, although no CNI configuration lists it. */
const PLUGINS = ["ptp", "host-local", "portmap", "loopback"];

/** File that lists the SHA-256 digest of every plugin binary that the agent installed, one per line. */
const RECORD = ".bulrush-installed";

/**
 * Installs missing CNI plugins and upgrades the plugins that the agent installed. Other binaries are left unchanged.
 */
export async function installStandardPlugins(sourceDir: string, binDir: string): Promise<void> {
  const digests = await readRecord(binDir);
  for (const name of PLUGINS) {
    const path = join(binDir, name);
    if (await isForeign(path, digests)) continue;
    const binary = await readFile(join(sourceDir, name));
    // Record the CNI plugin's checksum before installing the plugin. Otherwise a crash could leave a binary that the
    // agent does not recognize as its own.
    await ensureFile(join(binDir, RECORD), [...digests.add(hash("sha256", binary))].join("\n"), 0o644);
    await ensureFile(path, binary, 0o755);
  }
}

/**
 * Removes the CNI plugins that the agent installed and returns the removed paths. If `inUse` is true, keeps the plugins
 * and removes only the file that records which plugins the agent installed.
 */
export async function removeStandardPlugins(binDir: string, inUse: boolean): Promise<string[]> {
  const digests = await readRecord(binDir);
  const own: string[] = [];
  for (const name of inUse ? [] : PLUGINS) if (!(await isForeign(join(binDir, name), digests))) own.push(name);
  return removeFiles([...own, RECORD].map((name) => join(binDir, name)));
}

async function readRecord(binDir: string): Promise<Set<string>> {
  return new Set((await readText(join(binDir, RECORD)))?.split("\n"));
}

async function isForeign(path: string, digests: ReadonlySet<string>): Promise<boolean> {
  // Do not follow a symlinked CNI plugin: its target is a host path that may not be mounted in the agent's container.
  const stat = await lstat(path).catch(ignoreMissing);
  if (stat === undefined) return false;
  return !stat.isFile() || digests.size === 0 || !digests.has(hash("sha256", await readFile(path)));
}
