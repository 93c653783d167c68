import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Clock, closing, messageOf, sleep, systemClock } from "@bulrush/base";
import { temporaryPath } from "@bulrush/base/files";
import {
  bootGuardFile,
  type CleanupReporter,
  cleanKernel,
  dataplaneConfig,
  deleteTables,
  enforcementRecord,
  resolutionsRecord,
  findHandOverTables,
  statusDirectory,
  takeoverRecord,
} from "@bulrush/dataplane";
import {
  datastoreCodeOf,
  type DatastoreErrorCode,
  openStatusStore,
  withdrawNodeNetwork,
  withDatastoreWriter,
} from "@bulrush/datastore";
import { reconcileTunnelAddresses } from "../ipam/reconcile-node.ts";
import { publishWireguardKey } from "../ipam/wireguard-key.ts";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import { openNftConnection } from "@bulrush/nftables";
import {
  isShadowMode,
  SETTINGS_FILE,
  type LocalSettings,
  type ProcessOptions,
  readLocalSettings,
} from "../config/local-settings.ts";
import { removeFiles } from "../network/files.ts";
import { removeGate } from "../network/gated-copy.ts";
import { removeCniFiles } from "../network/remove-cni-files.ts";
import { datastoreOf } from "../source/datastore-writer.ts";
import { FLOWS_DIRECTORY, listStateFiles, MANIFESTS_DIRECTORY, readState } from "../state/state-files.ts";
import { statusPrefix } from "../status/status-keys.ts";
import { findRunningAgent, isAgentRunning, POLL_MS, probeFelix } from "./running-agent.ts";

const EXIT = { clean: 0, failed: 1, badSettings: 2, agentRunning: 3 } as const;
/** Time for each cleanup step in the datastore, after which the step fails. */
const DATASTORE_TIMEOUT_MS = 30_000;
/** Where bulrush-bgp keeps BIRD's configuration and the passwords. */
const BGP_DIRECTORY = "/run/bulrush/bgp";
/** The files that bulrush-bgp and bulrush-bird create in their directory. */
const BGP_FILES = [
  ...["bird.conf", "state.json"].flatMap((name) => [name, temporaryPath(name)]),
  "bird.ctl",
  "started",
];

/**
 * Error codes that mean the datastore is unavailable. Cleanup treats them as warnings, because it must also work on a
 * node that has left the cluster.
 */
const DATASTORE_UNAVAILABLE: ReadonlySet<DatastoreErrorCode> = new Set([
  "DATASTORE_BAD_CONFIG",
  "DATASTORE_CONNECTION_REFUSED",
  "DATASTORE_NOT_FOUND",
  "DATASTORE_TIMEOUT",
]);

interface Context {
  readonly config: FelixConfig;
  readonly env: ProcessOptions["env"];
  readonly clock: Clock;
}

/**
 * Runs `bulrush-agent cleanup`: removes the agent's kernel objects, files and datastore records for this node.
 *
 * @returns The exit code: 0 if the node is clean, 1 if an item could not be removed, 2 for invalid settings or shadow
 *   mode, 3 if an agent is running. Nothing is changed in the last two cases.
 */
export async function runCleanup(options: ProcessOptions, output: Pick<Console, "log" | "error">): Promise<number> {
  const settings = readLocalSettings(options);
  if (settings.problems.length > 0) {
    output.error(`Cannot clean up with invalid settings: ${settings.problems.join("; ")}`);
    return EXIT.badSettings;
  }
  if (isShadowMode(settings.loaded)) {
    output.error("Cannot clean up with ShadowMode=true: the rules and routes on this node belong to another agent.");
    return EXIT.badSettings;
  }
  const running = await findRunningAgent(settings.loaded.values.HealthPort);
  if (running !== undefined) {
    output.error(`Cannot clean up: ${running} is running on this node. Stop it, then run cleanup again.`);
    return EXIT.agentRunning;
  }

  const clock = systemClock({ keepAlive: true });
  const config = withSavedSettings(settings);
  const context = { config, env: options.env, clock };
  const failures: string[] = [];
  const reporter: CleanupReporter = {
    removed: (item) => output.log(`Removed ${item}`),
    failed(item, error) {
      failures.push(item);
      output.error(`Failed to remove ${item}: ${messageOf(error)}`);
    },
  };
  const step = async (name: string, remove: (context: Context) => Promise<readonly string[]>): Promise<void> => {
    try {
      for (const item of await remove(context)) reporter.removed(item);
    } catch (error) {
      if (DATASTORE_UNAVAILABLE.has(datastoreCodeOf(error)))
        output.error(`Warning: skipped ${name}: ${messageOf(error)}`);
      else reporter.failed(name, error);
    }
  };

  // Remove the CNI files first, so that no pod is attached to a network that is being removed.
  await step("CNI files", () => removeCniFiles(config));
  cleanKernel(dataplaneConfig(config), reporter, await savedPools(config));
  for (const path of [config.MTUFile, config.AdminSocketPath]) await step(path, () => removeFiles([path]));
  if (config.EndpointStatusPathPrefix !== "")
    await step("endpoint status files", () =>
      removeFiles([statusDirectory(config.EndpointStatusPathPrefix)], { recursive: true }),
    );
  if (config.NetworkingMode === "BGP") await step("BGP configuration", removeBgpFiles);
  await step("Node annotations", withdrawNetwork);
  await step("tunnel addresses in the datastore", releaseTunnelAddresses);
  await step("WireGuard keys in the datastore", withdrawWireguardKeys);
  await step("status reports in the datastore", deleteStatusReports);
  if (config.StateDir !== "")
    await step("flow spool", () => removeFiles([join(config.StateDir, FLOWS_DIRECTORY)], { recursive: true }));
  // If cleanup failed, keep the agent's state directory, so that the next cleanup uses the same saved settings.
  if (failures.length === 0)
    await step(`saved state in ${config.StateDir}`, async () =>
      removeFiles(await savedFiles(config.StateDir), { recursive: true }),
    );

  if (failures.length > 0) {
    output.error(`Cleanup of node ${config.FelixHostname} is incomplete. Not removed: ${failures.join(", ")}`);
    return EXIT.failed;
  }
  output.log(`Node ${config.FelixHostname} is clean`);
  return EXIT.clean;
}

/**
 * Runs `bulrush-agent hand-over`: waits until Felix is ready, then removes the tables and the saved state that a
 * stopped agent left behind. Returns at once on a node that has neither. Routes and devices stay, because Felix adopts
 * them. The CNI gate goes as soon as the agent has stopped, because nothing would open it after a reboot.
 *
 * @returns The exit code: 0 if Felix alone enforces policy, 1 if an item could not be removed, 2 for invalid settings.
 */
export async function runHandOver(options: ProcessOptions, output: Pick<Console, "log" | "error">): Promise<number> {
  const { loaded, problems } = readLocalSettings(options);
  if (problems.length > 0) {
    output.error(`Cannot hand over with invalid settings: ${problems.join("; ")}`);
    return EXIT.badSettings;
  }
  if (isShadowMode(loaded)) {
    output.error("Cannot hand over with ShadowMode=true. Use the settings of the enforcing agent.");
    return EXIT.badSettings;
  }
  const { CNIConfDir, HealthPort, StateDir } = loaded.values;
  const clock = systemClock({ keepAlive: true });
  try {
    using nft = closing(openNftConnection());
    for (let announced = ""; ; await sleep(clock, POLL_MS)) {
      const isRunning = isAgentRunning();
      if (!isRunning && CNIConfDir !== "")
        for (const item of await removeGate(loaded.values)) output.log(`Removed ${item}`);
      if (!isRunning && findHandOverTables(nft).length + (await savedFiles(StateDir)).length === 0) break;
      if (!isRunning && (await probeFelix(HealthPort)) === "ready" && !isAgentRunning()) break;
      const status = isRunning
        ? "Waiting for bulrush-agent to stop"
        : `Waiting for Felix to be ready on port ${HealthPort}`;
      if (status !== announced) output.log((announced = status));
    }
    const tables = findHandOverTables(nft);
    deleteTables(nft, tables);
    for (const { family, name } of tables) output.log(`Removed nftables table ${family} ${name}`);
    // A later migration must not start from the policy that was current before this rollback.
    for (const path of await removeFiles(await savedFiles(StateDir), { recursive: true }))
      output.log(`Removed ${path}`);
    output.log("No rules of bulrush-agent remain in the way of Felix");
    return EXIT.clean;
  } catch (error) {
    output.error(`Failed to hand over to Felix: ${messageOf(error)}`);
    return EXIT.failed;
  }
}

/** Lists the agent's existing files in its state directory. */
async function savedFiles(directory: string): Promise<string[]> {
  if (!existsSync(directory)) return [];
  const paths = [
    ...(await listStateFiles(directory)),
    ...[SETTINGS_FILE, temporaryPath(SETTINGS_FILE)].map((name) => join(directory, name)),
    join(directory, MANIFESTS_DIRECTORY),
    takeoverRecord(directory),
    bootGuardFile(directory),
    enforcementRecord(directory),
    resolutionsRecord(directory),
  ];
  return paths.filter((path) => existsSync(path));
}

/**
 * Loads the settings, including any that the agent's last run saved. Saved settings can change the device names and
 * route protocol that cleanup looks for.
 */
function withSavedSettings({ sources }: LocalSettings): FelixConfig {
  const values = new Map([...(sources.lastGood ?? [])].map(([name, { text }]) => [name, text]));
  return loadFelixConfig({ ...sources, layers: [{ name: "saved settings", values }] }).values;
}

/** Returns the CIDRs of the IP pools in the readable part of the agent's saved state. */
async function savedPools({ FelixHostname, StateDir }: FelixConfig): Promise<string[]> {
  if (StateDir === "") return [];
  const pools = new Set<string>();
  try {
    await readState(StateDir, FelixHostname, (updates) => {
      for (const { key, value } of updates) {
        if (key.type !== "IPPool") continue;
        if (value === undefined) pools.delete(key.cidr);
        else pools.add(key.cidr);
      }
    });
  } catch {
    // Missing or damaged state must not block an uninstall. At worst, tunl0 keeps its tunnel address.
  }
  return [...pools];
}

function removeBgpFiles({ env }: Context): Promise<string[]> {
  const custom = env["BULRUSH_BGP_DIR"];
  // A directory that the user chose may also hold other programs' files.
  return removeFiles(custom ? BGP_FILES.map((name) => join(custom, name)) : [BGP_DIRECTORY], { recursive: true });
}

async function withdrawNetwork({ config, env, clock }: Context): Promise<string[]> {
  if (!config.NetworkingEnabled) return [];
  const node = config.FelixHostname;
  const changed = await withdrawNodeNetwork({ datastore: datastoreOf(config, env), node, clock });
  return changed ? [`network annotations and condition of Node ${node}`] : [];
}

async function releaseTunnelAddresses({ config, env, clock }: Context): Promise<string[]> {
  // Release tunnel addresses only if the agent is configured to allocate them. Otherwise another component owns them.
  if (config.TunnelAddresses !== "Enabled") return [];
  const datastore = datastoreOf(config, env);
  if (datastore.usePodCIDR === true) return [];
  const node = config.FelixHostname;
  const results = await withDatastoreWriter(datastore, { clock, timeoutMs: DATASTORE_TIMEOUT_MS }, (writer, signal) =>
    reconcileTunnelAddresses(writer, { node, signal, now: () => clock.nowMs(), releaseAll: true }),
  );
  return results.flatMap(({ kind, before }) =>
    before === "" ? [] : `${kind} tunnel address ${before} of Node ${node}`,
  );
}

async function withdrawWireguardKeys({ config, env, clock }: Context): Promise<string[]> {
  if (!config.WireguardEnabled && !config.WireguardEnabledV6) return [];
  const node = config.FelixHostname;
  return withDatastoreWriter(
    datastoreOf(config, env),
    { clock, timeoutMs: DATASTORE_TIMEOUT_MS },
    async (writer, signal) => {
      const removed: string[] = [];
      for (const family of [4, 6] as const)
        if (await publishWireguardKey(writer, { node, family, publicKey: "", signal }))
          removed.push(`IPv${family} WireGuard key of Node ${node}`);
      return removed;
    },
  );
}

/** Deletes this node's status reports. Only etcd stores status reports. */
async function deleteStatusReports({ config, env, clock }: Context): Promise<string[]> {
  const store = await openStatusStore(datastoreOf(config, env), { clock });
  if (store === undefined) return [];
  try {
    const signal = AbortSignal.timeout(DATASTORE_TIMEOUT_MS);
    const reports = await store.list(statusPrefix(config.FelixHostname, config.OpenstackRegion), signal);
    for (const key of reports.keys()) await store.delete(key, signal);
    return [...reports.keys()].map((key) => `status report ${key}`);
  } finally {
    await store.close();
  }
}
