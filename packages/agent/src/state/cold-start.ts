import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closing } from "@bulrush/base";
import { podCidrsOf } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { blockWorkloads, type WorkloadScope } from "@bulrush/dataplane";
import type { NodeResource, Scope } from "@bulrush/model";
import { openNftConnection } from "@bulrush/nftables";
import type { Logger } from "@bulrush/runtime";
import type { AgentListener } from "../listener.ts";
import { jsonFileWriter, readJsonFile } from "./json-file.ts";
import { NO_POLICY_FILE, SCOPE_FILE } from "./state-files.ts";

/**
 * Blocks workload traffic on a host that has no policy rules yet, unless the cluster had no policy when the agent last
 * ran. It reads no policies, so an invalid policy cannot make it fail. Never throws.
 */
export function closeWorkloads({ AlwaysFailClosed, InterfacePrefix, StateDir }: FelixConfig, logger: Logger): void {
  const hadNoPolicy = StateDir !== "" && existsSync(join(StateDir, NO_POLICY_FILE));
  if (hadNoPolicy && !AlwaysFailClosed) return;
  try {
    using nft = closing(openNftConnection());
    const configured = { interfacePrefixes: InterfacePrefix, podCidrs: [] };
    try {
      // One transaction has the whole scope, so that a restart never lifts a part of the previous process's block.
      const saved = readScope(StateDir) ?? configured;
      const interfacePrefixes = [...new Set([...InterfacePrefix, ...saved.interfacePrefixes])];
      const scope = { interfacePrefixes, podCidrs: saved.podCidrs };
      blockWorkloads(nft, scope);
      logger.info("Protection begins with the first ruleset; until then, only these workloads are blocked", scope);
    } catch (error) {
      // The saved scope may be corrupt. Block what is known without it.
      blockWorkloads(nft, configured);
      throw error;
    }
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

/**
 * Records for the next cold start whether the cluster has no policy. The record is an empty file, because deleting a
 * file succeeds on a full disk. It is deleted synchronously, and so before the agent acknowledges the first policy.
 */
export function recordAbsenceOfPolicy({ StateDir }: FelixConfig, logger: Logger): AgentListener {
  if (StateDir === "") return {};
  const path = join(StateDir, NO_POLICY_FILE);
  let hasNoPolicy = false;
  const save = (): void => {
    try {
      if (hasNoPolicy) {
        mkdirSync(StateDir, { recursive: true, mode: 0o700 });
        writeFileSync(path, "", { mode: 0o600 });
      } else if (existsSync(path)) {
        rmSync(path);
      }
    } catch (error) {
      logger.warn("Failed to save whether the cluster has a policy", { path, error });
    }
  };
  return {
    onUpdates(updates) {
      const update = updates.findLast(({ key }) => key.type === "Scope");
      if (update === undefined) return;
      const scope = update.value as Scope | undefined;
      hasNoPolicy = scope?.clusterHasNoPolicy === true;
      save();
    },
    // An agent that now reads the datastore itself receives no scope, and must forget what Typha once said.
    onInSync: save,
  };
}

function readScope(directory: string): WorkloadScope | undefined {
  return readJsonFile(directory, SCOPE_FILE) as WorkloadScope | undefined;
}
