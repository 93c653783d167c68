/** The gate is a file in the CNI configuration directory, so it protects a booting node only if that file is still there. */
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import type { FelixConfig } from "@bulrush/config";
import { GATE_PLACED_FILE } from "../state/state-files.ts";
import { ensureFile, modifiedAtMs, removeFiles } from "./files.ts";
import { companionOf } from "./gate.ts";

/** TMPFS_MAGIC and RAMFS_MAGIC from linux/magic.h. */
const IN_MEMORY: ReadonlySet<number> = new Set([0x0102_1994, 0x8584_58f6]);

/** Records for the next boot whether it should find the gate. Never rejects, because this only serves a warning. */
export async function recordGate({ StateDir }: FelixConfig, isPlaced: boolean): Promise<void> {
  if (StateDir === "") return;
  const path = join(StateDir, GATE_PLACED_FILE);
  await (isPlaced ? ensureFile(path, "", 0o600) : removeFiles([path])).catch(() => {});
}

/** Call it if the node has booted without the gate. Remembers until the next boot whether the gate was lost. */
export async function recordBootWithoutGate({ CNIGateFile, StateDir }: FelixConfig): Promise<void> {
  const wasPlaced = StateDir !== "" && (await modifiedAtMs(join(StateDir, GATE_PLACED_FILE))) !== undefined;
  if (wasPlaced) await ensureFile(companionOf(CNIGateFile, "lost"), "", 0o644);
}

/** Returns why the gate will not survive a reboot, if that is known. */
export async function findVolatility({ CNIConfDir, CNIGateFile }: FelixConfig): Promise<string | undefined> {
  if (IN_MEMORY.has((await statfs(CNIConfDir)).type)) return `${CNIConfDir} is in memory, so a reboot erases the gate`;
  const wasLost = (await modifiedAtMs(companionOf(CNIGateFile, "lost"))) !== undefined;
  return wasLost ? `the gate was missing from ${CNIConfDir} after the last reboot` : undefined;
}
