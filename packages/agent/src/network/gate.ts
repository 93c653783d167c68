/**
 * The agent's side of the CNI plugin that holds new pods. Its source is in `packages/agent/gate`. They share these files
 * in /run, which survive the agent but not a reboot:
 *
 *     GATE_FILE           written by the agent: the kernel has its rules
 *     GATE_FILE.sock      written by the agent: ask about each pod. See gate-server.ts
 *     GATE_FILE.called    written by the gate: the runtime has called it
 *     GATE_FILE.refused   written by the gate: it refused the last pod without having reached the agent
 *     GATE_FILE.lost      written by the agent: the gate was missing when the node booted
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ensureFile, modifiedAtMs, removeFiles } from "./files.ts";

/** The plugin's type, and the name of its executable. */
export const GATE_PLUGIN = "bulrush-gate";

const COMPANIONS = ["sock", "called", "refused", "lost"] as const;

/** Installs or upgrades the plugin. */
export async function installGate(sourceDir: string, binDir: string): Promise<void> {
  await ensureFile(join(binDir, GATE_PLUGIN), await readFile(join(sourceDir, GATE_PLUGIN)), 0o755);
}

/** Tells the gate that it need not wait for the first ruleset any longer. */
export async function openGate(gateFile: string): Promise<void> {
  if ((await modifiedAtMs(gateFile)) === undefined) await ensureFile(gateFile, "", 0o644);
}

/** Makes the gate hold every new pod. */
export async function closeGate(gateFile: string): Promise<void> {
  await removeFiles([gateFile]);
}

export function companionOf(gateFile: string, kind: (typeof COMPANIONS)[number]): string {
  return `${gateFile}.${kind}`;
}

/** Returns the paths of all files that the agent and the gate share. */
export function gateFiles(gateFile: string): string[] {
  return [gateFile, ...COMPANIONS.map((kind) => companionOf(gateFile, kind))];
}
