import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ensureFile, removeFiles } from "./files.ts";

/**
 * The type and executable name of the CNI plugin that blocks new pods until policy is programmed. Its source is in
 * `packages/agent/gate`.
 */
export const GATE_PLUGIN = "bulrush-gate";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";

/**
 * Installs or upgrades the CNI gate plugin. The plugin fails every CNI ADD until {@link openGate} has written the gate
 * file during the current boot.
 */
export async function installGate(sourceDir: string, binDir: string): Promise<void> {
  await ensureFile(join(binDir, GATE_PLUGIN), await readFile(join(sourceDir, GATE_PLUGIN)), 0o755);
}

/**
 * Writes the boot ID to the file that the CNI gate plugin checks, which lets pods start until the next reboot. Like
 * kernel rules, the file stays valid across agent restarts. After a reboot, either the boot ID differs or, on nodes
 * that are containers, /run is empty.
 */
export async function openGate(gateFile: string): Promise<void> {
  await ensureFile(gateFile, await readFile(BOOT_ID), 0o644);
}

/** Makes the CNI gate plugin hold new pods. */
export async function closeGate(gateFile: string): Promise<void> {
  await removeFiles([gateFile]);
}

/** Returns the path of the empty file that the gate plugin rewrites whenever the container runtime calls it. */
export function callRecordOf(gateFile: string): string {
  return `${gateFile}.called`;
}
