import { readdir, readFile } from "node:fs/promises";
import { join, parse } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ignoreMissing, messageOf } from "@bulrush/base";
import type { PodNetwork } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { CNI_NETWORK_NAME } from "@bulrush/dataplane";
import { isObject } from "@bulrush/model";
import { AgentError } from "../errors.ts";
import { ensureFile, modifiedAtMs, readText, removeFiles } from "./files.ts";
import { GATE_PLUGIN } from "./gate.ts";

/** File name of the CNI configuration for Bulrush's pod network. */
export const NETWORK_CONFIG = "10-bulrush.conflist";

/**
 * File name suffix of the agent's copy of another CNI's configuration. The copy adds the plugin that blocks new pods
 * until policy is programmed. "-" sorts before ".", so the copy takes precedence.
 */
const GATED_SUFFIX = `-${GATE_PLUGIN}.conflist`;

/** The values of `cniVersion` that the gate's CNI library accepts. */
const GATE_VERSIONS = /^(?:|0\.[1-4]\.0|0\.3\.1|1\.[01]\.0)$/;

type CniPaths = Pick<FelixConfig, "CNIBinDir" | "CNIConfDir" | "CNIGateFile">;

interface ConfigList {
  readonly [field: string]: unknown;
  readonly plugins: readonly unknown[];
}

/** Returns the name of the CNI configuration that the container runtime would use if Bulrush's files were absent. */
export async function firstForeignConfig(confDir: string): Promise<string | undefined> {
  return (await listConfigs(confDir)).find((name) => !isOwn(name));
}

/**
 * Writes the pod network's CNI configuration and removes Bulrush's other configurations. The plugins are ptp,
 * host-local, portmap and Bulrush's gate plugin, which blocks new pods until policy is programmed. `mtu` is in bytes.
 */
export function writeNetworkConfig(paths: CniPaths, networks: readonly PodNetwork[], mtu: number): Promise<void> {
  return activate(paths.CNIConfDir, NETWORK_CONFIG, {
    // Use CNI specification 0.4.0, because plugins already on the host may not support 1.0.0.
    cniVersion: "0.4.0",
    name: CNI_NETWORK_NAME,
    plugins: [
      { type: "ptp", mtu, ipam: ipamConfig(networks) },
      gateConfig(paths),
      { type: "portmap", capabilities: { portMappings: true } },
    ],
  });
}

/** Returns whether Bulrush's CNI configuration on disk allocates addresses from exactly `networks`. */
export async function isConfiguredFor(confDir: string, networks: readonly PodNetwork[]): Promise<boolean> {
  const [ptp] = (await readOwnConfig(join(confDir, NETWORK_CONFIG)))?.plugins ?? [];
  return isObject(ptp) && isDeepStrictEqual(ptp["ipam"], ipamConfig(networks));
}

function gateConfig({ CNIGateFile }: CniPaths): unknown {
  return { type: GATE_PLUGIN, gateFile: CNIGateFile };
}

function ipamConfig(networks: readonly PodNetwork[]): unknown {
  // Keep host-local's default dataDir, which survives a reboot. Otherwise allocation would start over, and pods would
  // get addresses that the datastore still attributes to other pods.
  return {
    type: "host-local",
    ranges: networks.map(({ cidr }) => [{ subnet: cidr }]),
    routes: networks.map(({ family }) => ({ dst: family === 4 ? "0.0.0.0/0" : "::/0" })),
  };
}

/**
 * Copies another CNI's configuration and appends the gate plugin, which blocks new pods until policy is programmed. The
 * copy takes precedence over the original. The original is not edited, because some CNIs rewrite their file at boot,
 * before the agent runs.
 * @returns The path of the copy.
 * @throws If the original is unreadable or invalid; an earlier copy then stays in place. Also throws if the runtime
 * could not run the gate; an earlier copy is then removed, because it would keep every pod from starting.
 */
export async function writeGatedCopy(paths: CniPaths, original: string): Promise<string> {
  const confDir = paths.CNIConfDir;
  const { name, ext } = parse(original);
  const failure = `Cannot add the ${GATE_PLUGIN} plugin to CNI configuration ${original}`;
  let list: ConfigList;
  try {
    list = parseConfig(await readFile(join(confDir, original), "utf8"), ext);
  } catch (cause) {
    throw new AgentError("AGENT_CNI", `${failure}: ${messageOf(cause)}`, { cause });
  }
  const obstacle = await findObstacle(list, paths.CNIBinDir);
  if (obstacle !== undefined) {
    await removeOwnConfigs(confDir);
    throw new AgentError("AGENT_CNI", `${failure}: ${obstacle}`);
  }
  await activate(confDir, name + GATED_SUFFIX, { ...list, plugins: [...list.plugins, gateConfig(paths)] });
  return join(confDir, name + GATED_SUFFIX);
}

/** Returns the reason why the runtime could not run the gate from `binDir` as part of `list`, with a remedy. */
async function findObstacle(list: ConfigList, binDir: string): Promise<string | undefined> {
  const version = list["cniVersion"];
  if (typeof version === "string" && !GATE_VERSIONS.test(version))
    return `cniVersion ${version} is not supported. Upgrade Bulrush, or set cniGate.enabled=false`;
  // The runtime finds the other plugins, so a directory that lacks one of them is not the runtime's.
  const missing = new Set<string>();
  for (const plugin of list.plugins.filter(isObject))
    for (const type of [plugin["type"], isObject(plugin["ipam"]) && plugin["ipam"]["type"]])
      if (typeof type === "string" && (await modifiedAtMs(join(binDir, type))) === undefined) missing.add(type);
  if (missing.size === 0) return undefined;
  return `${binDir} lacks the plugins ${[...missing].join(", ")}. Set cni.binDir to the runtime's plugin directory`;
}

/** Removes the CNI configurations that the agent wrote, except the file named `keep`. Returns the removed paths. */
export async function removeOwnConfigs(confDir: string, keep?: string): Promise<string[]> {
  const names = (await listConfigs(confDir)).filter((name) => isOwn(name) && name !== keep);
  return removeFiles(names.map((name) => join(confDir, name)));
}

async function activate(confDir: string, name: string, list: ConfigList): Promise<void> {
  const path = join(confDir, name);
  // Make the file readable only by root, because a copy of another CNI's configuration may hold credentials.
  if (!isCurrent(await readOwnConfig(path), list)) await ensureFile(path, `${JSON.stringify(list, null, 2)}\n`, 0o600);
  await removeOwnConfigs(confDir, name);
}

/**
 * Compares two CNI configurations, ignoring appended plugins. Service meshes append a plugin to the active file and
 * restore it whenever it is removed.
 */
function isCurrent(actual: ConfigList | undefined, desired: ConfigList): boolean {
  return isDeepStrictEqual({ ...actual, plugins: actual?.plugins.slice(0, desired.plugins.length) }, desired);
}

/** Reads a CNI configuration that the agent wrote. A corrupt file counts as missing, so that it is rewritten. */
async function readOwnConfig(path: string): Promise<ConfigList | undefined> {
  const text = await readText(path);
  try {
    return parseConfig(text ?? "", ".conflist");
  } catch {
    return undefined;
  }
}

function parseConfig(text: string, extension: string): ConfigList {
  const config: unknown = JSON.parse(text);
  if (!isObject(config)) throw new Error("expected a JSON object");
  const { cniVersion = "", name = "", plugins, type } = config;
  if (extension !== ".conflist") {
    if (typeof type !== "string") throw new Error('"type" must be a string');
    return { cniVersion, name, plugins: [config] };
  }
  if (!Array.isArray(plugins) || plugins.length === 0) throw new Error('"plugins" must be a non-empty list');
  return { ...config, plugins };
}

/** Lists the CNI configuration files that containerd and CRI-O consider, in order of precedence. */
async function listConfigs(confDir: string): Promise<string[]> {
  const entries = (await readdir(confDir, { withFileTypes: true }).catch(ignoreMissing)) ?? [];
  return entries
    .filter((entry) => !entry.isDirectory() && /\.(?:conf|conflist|json)$/.test(entry.name))
    .map(({ name }) => name)
    .sort();
}

function isOwn(name: string): boolean {
  return name === NETWORK_CONFIG || name.endsWith(GATED_SUFFIX);
}
