import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ignoreMissing } from "@bulrush/base";
import type { NodePodCidr } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { CNI_NETWORK_NAME } from "@bulrush/dataplane";
import { isObject } from "@bulrush/model";
import { ensureFile, removeFiles } from "./files.ts";
import { GATE_PLUGIN } from "./gate.ts";

/** File name of the CNI configuration for Bulrush's pod network. */
export const NETWORK_CONFIG = "10-bulrush.conflist";

/**
 * File name suffix of the agent's copy of another CNI's configuration. The copy adds the plugin that blocks new pods
 * until policy is programmed. "-" sorts before ".", so the copy takes precedence.
 */
export const GATED_SUFFIX: string = `-${GATE_PLUGIN}.conflist`;

/** The settings that locate the CNI files. */
export type CniPaths = Pick<FelixConfig, "CNIBinDir" | "CNIConfDir" | "CNIGateFile">;

/** A CNI network configuration list. */
export interface ConfigList {
  readonly [field: string]: unknown;
  readonly plugins: readonly unknown[];
}

/** A file in the CNI configuration directory. */
export interface ConfigFile {
  readonly name: string;
  /** Empty if the file is unreadable, so that another program's file cannot fail a cleanup. */
  readonly text: string;
  /** Undefined if the file is invalid. A single plugin's configuration is converted to a list. */
  readonly list: ConfigList | undefined;
}

/** Returns the name of the first CNI configuration that is neither Bulrush's nor delegates to one of Bulrush's. */
export async function firstForeignConfig(confDir: string): Promise<string | undefined> {
  const files = await readConfigs(confDir);
  return files.find(({ name, text }) => !isOwn(name) && !leadsToGate(text))?.name;
}

/** Returns whether a configuration has the gate, or the path of one of Bulrush's configurations. */
export function leadsToGate(text: string): boolean {
  return [`"${GATE_PLUGIN}"`, GATED_SUFFIX, NETWORK_CONFIG].some((marker) => text.includes(marker));
}

/**
 * Writes the pod network's CNI configuration and removes Bulrush's other configurations. The plugins are ptp,
 * host-local, portmap and Bulrush's gate plugin, which blocks new pods until policy is programmed. `mtu` is in bytes.
 */
export function writeNetworkConfig(paths: CniPaths, networks: readonly NodePodCidr[], mtu: number): Promise<void> {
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
export async function isConfiguredFor(confDir: string, networks: readonly NodePodCidr[]): Promise<boolean> {
  const [ptp] = (await readConfig(confDir, NETWORK_CONFIG)).list?.plugins ?? [];
  return isObject(ptp) && isDeepStrictEqual(ptp["ipam"], ipamConfig(networks));
}

/** Returns the gate's entry in a list of plugins. */
export function gateConfig({ CNIGateFile }: CniPaths): object {
  return { type: GATE_PLUGIN, gateFile: CNIGateFile };
}

function ipamConfig(networks: readonly NodePodCidr[]): unknown {
  // Keep host-local's default dataDir, which survives a reboot. Otherwise allocation would start over, and pods would
  // get addresses that the datastore still attributes to other pods.
  return {
    type: "host-local",
    ranges: networks.map(({ cidr }) => [{ subnet: cidr }]),
    routes: networks.map(({ family }) => ({ dst: family === 4 ? "0.0.0.0/0" : "::/0" })),
  };
}

async function activate(confDir: string, name: string, list: ConfigList): Promise<void> {
  const current = await readConfig(confDir, name);
  if (!isCurrent(current.list, list)) await writeConfig(join(confDir, name), list);
  const copies = (await listConfigs(confDir)).filter((other) => other.endsWith(GATED_SUFFIX));
  await removeFiles(copies.map((copy) => join(confDir, copy)));
}

/** Replaces a configuration atomically. By default only root can read it, because it may hold credentials. */
export function writeConfig(path: string, config: unknown, mode = 0o600): Promise<void> {
  return ensureFile(path, `${JSON.stringify(config, null, 2)}\n`, mode);
}

/**
 * Compares two CNI configurations, ignoring appended plugins. Service meshes append a plugin to the active file and
 * restore it whenever it is removed.
 */
function isCurrent(actual: ConfigList | undefined, desired: ConfigList): boolean {
  return isDeepStrictEqual({ ...actual, plugins: actual?.plugins.slice(0, desired.plugins.length) }, desired);
}

/** Reads the CNI configurations, in order of precedence. */
export async function readConfigs(confDir: string): Promise<ConfigFile[]> {
  const names = await listConfigs(confDir);
  return Promise.all(names.map((name) => readConfig(confDir, name)));
}

async function readConfig(confDir: string, name: string): Promise<ConfigFile> {
  const text = await readFile(join(confDir, name), "utf8").catch(() => "");
  try {
    const complete = name.endsWith(".conflist") ? await withPluginFiles(confDir, text) : text;
    return { name, text, list: parseConfig({ name, text: complete }) };
  } catch {
    return { name, text, list: undefined };
  }
}

/**
 * Since libcni 1.3, a list may have no `plugins`, and keep them in a directory with the network's name. The runtime would
 * put those behind the gate of a copy, so they are inlined.
 */
async function withPluginFiles(confDir: string, text: string): Promise<string> {
  const config: unknown = JSON.parse(text);
  if (!isObject(config) || "plugins" in config || config["loadOnlyInlinedPlugins"] === true) return text;
  const directory = join(confDir, String(config["name"]));
  const names = (await listConfigs(directory)).filter((name) => name.endsWith(".conf"));
  const texts = await Promise.all(names.map((name) => readFile(join(directory, name), "utf8")));
  const plugins = texts.map((plugin): unknown => JSON.parse(plugin));
  return JSON.stringify({ ...config, loadOnlyInlinedPlugins: true, plugins });
}

/** Returns a file's configuration as a list. Throws if it is invalid. */
export function parseConfig(file: Pick<ConfigFile, "name" | "text">): ConfigList {
  if (file.text === "") throw new Error("the file is empty or unreadable");
  const config: unknown = JSON.parse(file.text);
  if (!isObject(config)) throw new Error("expected a JSON object");
  const { cniVersion = "", name = "", plugins, type } = config;
  if (!file.name.endsWith(".conflist")) {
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

/** Returns whether the agent created the file with this name. */
export function isOwn(name: string): boolean {
  return name === NETWORK_CONFIG || name.endsWith(GATED_SUFFIX);
}
