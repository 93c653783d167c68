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

/**
 * Records that this host enforces policy, and returns true for a first install: the host had no such record, and was
 * already running when policy was installed in the cluster. Only such a host has connections that are older than that,
 * and it keeps them if revocation is off.
 *
 * Call it before the first ruleset is written, so that no crash leaves rules without the record. Returns false if no
 * record can be kept, because a later loss of the rules would look like another first install.
 */
export function recordFirstInstall({ config, kernel, log }: Host): boolean {
  if (config.StateDir === "") return false;
  const path = enforcementRecord(config.StateDir);
  try {
    if (kernel.files.read(path) !== undefined) return false;
    kernel.files.write(path, "", { isDurable: true });
    return !config.hasJoinedLater;
  } catch (error) {
    log("warn", "Failed to record that this host enforces policy; missing rules count as an enforcement gap", {
      path,
      error: messageOf(error),
    });
    return false;
  }
}
