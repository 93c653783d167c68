import { readFileSync } from "node:fs";
import { mkdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { FelixConfig } from "@bulrush/config";
import { blockWorkloads, type WorkloadScope } from "@bulrush/dataplane";
import type { NodeResource } from "@bulrush/model";
import { openNftConnection } from "@bulrush/nftables";
import type { Logger } from "@bulrush/service";
import type { AgentListener } from "../agent.ts";
import { SerialQueue } from "../serial-queue.ts";
import { SCOPE_FILE, TEMPORARY_SCOPE_FILE } from "./state-files.ts";

/**
 * Blocks workload traffic on a host that has no policy rules yet. It reads no policies, so an invalid policy cannot
 * make it fail. Never throws.
 */
export function closeWorkloads({ InterfacePrefix, StateDir }: FelixConfig, logger: Logger): void {
  try {
    const nft = openNftConnection();
    try {
      // Block by the configured interface prefixes first, in case the file of saved prefixes and pod CIDRs is corrupt.
      blockWorkloads(nft, { interfacePrefixes: InterfacePrefix, podCidrs: [] });
      const saved = readScope(StateDir);
      if (saved !== undefined)
        blockWorkloads(nft, {
          ...saved,
          interfacePrefixes: [...new Set([...InterfacePrefix, ...saved.interfacePrefixes])],
        });
      logger.info("Blocked new workload connections until policy is programmed");
    } finally {
      nft.close();
    }
  } catch (error) {
    logger.error("Failed to block workload connections at startup", { error });
  }
}

/** Records the node's interface prefixes and pod CIDRs, which come from the datastore, for the next cold start. */
export function recordWorkloadScope(config: FelixConfig, logger: Logger): AgentListener {
  const { FelixHostname, StateDir } = config;
  if (StateDir === "") return {};
  const writes = new SerialQueue();
  let scope: WorkloadScope = { interfacePrefixes: [], podCidrs: [], ...readScope(StateDir) };
  let written = JSON.stringify(scope);
  const update = (change: Partial<WorkloadScope>): void => {
    scope = { ...scope, ...change };
    writes
      .run(async () => {
        const text = JSON.stringify(scope);
        if (text === written) return;
        await mkdir(StateDir, { recursive: true, mode: 0o700 });
        // Write to a temporary file first, so that a crash or a full disk cannot corrupt the saved interface prefixes
        // and pod CIDRs.
        const copy = join(StateDir, TEMPORARY_SCOPE_FILE);
        await writeFile(copy, text, { mode: 0o600, flush: true });
        await rename(copy, join(StateDir, SCOPE_FILE));
        written = text;
      })
      .catch((error: unknown) => logger.warn("Failed to save the node's pod CIDRs and interface prefixes", { error }));
  };
  return {
    onSettings: ({ InterfacePrefix }) => update({ interfacePrefixes: InterfacePrefix }),
    onUpdates(updates) {
      for (const { key, value } of updates)
        if (key.type === "Resource" && key.kind === "Node" && key.name === FelixHostname && value !== undefined)
          update({ podCidrs: (value as NodeResource).status?.podCIDRs ?? [] });
    },
  };
}

function readScope(directory: string): WorkloadScope | undefined {
  try {
    return directory === ""
      ? undefined
      : (JSON.parse(readFileSync(join(directory, SCOPE_FILE), "utf8")) as WorkloadScope);
  } catch {
    return undefined;
  }
}
