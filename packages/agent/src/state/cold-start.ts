import { closing } from "@bulrush/base";
import { podCidrsOf } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { blockWorkloads, type WorkloadScope } from "@bulrush/dataplane";
import type { NodeResource } from "@bulrush/model";
import { openNftConnection } from "@bulrush/nftables";
import type { Logger } from "@bulrush/service";
import type { AgentListener } from "../agent.ts";
import { jsonFileWriter, readJsonFile } from "./json-file.ts";
import { SCOPE_FILE } from "./state-files.ts";

/**
 * Blocks workload traffic on a host that has no policy rules yet. It reads no policies, so an invalid policy cannot
 * make it fail. Never throws.
 */
export function closeWorkloads({ InterfacePrefix, StateDir }: FelixConfig, logger: Logger): void {
  try {
    using nft = closing(openNftConnection());
    // Block by the configured interface prefixes first, in case the file of saved prefixes and pod CIDRs is corrupt.
    blockWorkloads(nft, { interfacePrefixes: InterfacePrefix, podCidrs: [] });
    const saved = readScope(StateDir);
    if (saved !== undefined)
      blockWorkloads(nft, {
        ...saved,
        interfacePrefixes: [...new Set([...InterfacePrefix, ...saved.interfacePrefixes])],
      });
    logger.info("Blocked new workload connections until policy is programmed");
  } catch (error) {
    logger.error("Failed to block workload connections at startup", { error });
  }
}

/** Records the node's interface prefixes and pod CIDRs, which come from the datastore, for the next cold start. */
export function recordWorkloadScope(config: FelixConfig, logger: Logger): AgentListener {
  const { FelixHostname, StateDir } = config;
  if (StateDir === "") return {};
  let scope: WorkloadScope = { interfacePrefixes: [], podCidrs: [], ...readScope(StateDir) };
  const save = jsonFileWriter(StateDir, SCOPE_FILE, scope, (error) =>
    logger.warn("Failed to save the node's pod CIDRs and interface prefixes", { error }),
  );
  const update = (change: Partial<WorkloadScope>): void => void save((scope = { ...scope, ...change }));
  return {
    onSettings: ({ InterfacePrefix }) => update({ interfacePrefixes: InterfacePrefix }),
    onUpdates(updates) {
      for (const { key, value } of updates)
        if (key.type === "Resource" && key.kind === "Node" && key.name === FelixHostname && value !== undefined)
          update({ podCidrs: podCidrsOf(value as NodeResource) });
    },
  };
}

function readScope(directory: string): WorkloadScope | undefined {
  return readJsonFile(directory, SCOPE_FILE) as WorkloadScope | undefined;
}
