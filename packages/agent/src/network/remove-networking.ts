import { join } from "node:path";
import type { Clock } from "@bulrush/base";
import { withdrawNodeNetwork } from "@bulrush/datastore";
import type { FelixConfig } from "../config/felix-config.ts";
import { datastoreOf } from "../source/datastore-writer.ts";
import { firstForeignConfig, removeOwnConfigs } from "./cni-config.ts";
import { removeFiles } from "./files.ts";
import { GATE_PLUGIN } from "./gate.ts";
import { removeStandardPlugins } from "./standard-plugins.ts";

/**
 * Removes the CNI files, Node annotations and Node condition of pod networking and the gate. Idempotent. The agent must
 * be stopped, or it restores them.
 *
 * @returns A description of each removed item.
 * @throws If a file cannot be removed or the Node cannot be updated.
 */
export async function removeNetworking(options: {
  readonly config: FelixConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
}): Promise<string[]> {
  const { clock, config, env } = options;
  const { CNIBinDir, CNIConfDir, CNIGateFile, FelixHostname: node } = config;
  if (CNIConfDir === "") return [];
  const removed = [
    // Configurations go first, so that the runtime never loads one that names a missing plugin.
    ...(await removeOwnConfigs(CNIConfDir)),
    ...(await removeFiles([join(CNIBinDir, GATE_PLUGIN), CNIGateFile])),
    // Another CNI may rely on the standard plugins without naming them, as flannel does.
    ...(await removeStandardPlugins(CNIBinDir, (await firstForeignConfig(CNIConfDir)) !== undefined)),
  ];
  if (config.NetworkingEnabled && (await withdrawNodeNetwork({ datastore: datastoreOf(config, env), node, clock })))
    removed.push(`network annotations and condition of Node ${node}`);
  return removed;
}
