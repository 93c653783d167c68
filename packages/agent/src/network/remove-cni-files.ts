import type { FelixConfig } from "@bulrush/config";
import { firstForeignConfig } from "./cni-config.ts";
import { removeFiles } from "./files.ts";
import { gateFiles } from "./gate.ts";
import { removeGate } from "./gated-copy.ts";
import { removeStandardPlugins } from "./standard-plugins.ts";

/**
 * Removes the CNI files for pod networking and for the plugin that blocks unprotected pods. Idempotent. The agent must
 * be stopped, or it restores the files. The gate's executable stays: CRI-O and Multus delete a pod with the plugins that
 * created it, so the pod would never terminate without it.
 * @returns A description of each removed item.
 * @throws If a file cannot be removed.
 */
export async function removeCniFiles({ CNIBinDir, CNIConfDir, CNIGateFile }: FelixConfig): Promise<string[]> {
  if (CNIConfDir === "") return [];
  return [
    // Remove the CNI configurations first, so that the container runtime never loads one that names a missing plugin.
    ...(await removeGate({ CNIBinDir, CNIConfDir })),
    ...(await removeFiles(gateFiles(CNIGateFile))),
    // Another CNI provider, such as flannel, may use the standard plugins without naming them in its configuration.
    ...(await removeStandardPlugins(CNIBinDir, (await firstForeignConfig(CNIConfDir)) !== undefined)),
  ];
}
