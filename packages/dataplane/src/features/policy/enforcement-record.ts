import { join } from "node:path";
import { messageOf } from "@bulrush/base";
import type { Host } from "../../core/reconciler.ts";

/** Returns the path of the file that records, across reboots, that an agent has enforced policy on this host. */
export function enforcementRecord(stateDirectory: string): string {
  return join(stateDirectory, "enforced");
}

/** Returns whether the record exists. One that cannot be read counts as present, which keeps the host closed. */
export function hasEnforcedPolicy({ config, kernel }: Pick<Host, "config" | "kernel">): boolean {
  if (config.StateDir === "") return false;
  try {
    return kernel.files.read(enforcementRecord(config.StateDir)) !== undefined;
  } catch {
    return true;
  }
}

/** Records that this host enforces policy. Call it before the first ruleset is written, so that no crash leaves rules without it. */
export function recordEnforcement({ config, kernel, log }: Host): void {
  if (config.StateDir === "") return;
  const path = enforcementRecord(config.StateDir);
  try {
    if (kernel.files.read(path) === undefined) kernel.files.write(path, "", { isDurable: true });
  } catch (error) {
    log("warn", "Failed to record that this host enforces policy", { path, error: messageOf(error) });
  }
}
