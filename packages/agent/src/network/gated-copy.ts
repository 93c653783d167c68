/**
 * Adds the gate to another CNI's network, and takes it out again.
 *
 * Some CNIs rewrite their file at boot, before the agent runs, so the gate is in a copy that sorts first. Other
 * installers take that copy for the primary network: Multus embeds it or stores its path, and service meshes append
 * their plugin to it. This module keeps what they added, and returns them to the original when the copy goes.
 * See docs/design/networking.md#other-cni-installers.
 */
import { stat } from "node:fs/promises";
import { basename, dirname, join, parse } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { messageOf, pushAll } from "@bulrush/base";
import { isObject } from "@bulrush/model";
import { AgentError } from "../errors.ts";
import {
  type CniPaths,
  type ConfigFile,
  type ConfigList,
  GATED_SUFFIX,
  gateConfig,
  isOwn,
  leadsToGate,
  NETWORK_CONFIG,
  parseConfig,
  readConfigs,
  writeConfig,
} from "./cni-config.ts";
import { modifiedAtMs, removeFiles } from "./files.ts";
import { GATE_PLUGIN } from "./gate.ts";

/** The values of `cniVersion` that the gate's CNI library accepts. */
const GATE_VERSIONS = /^(?:|0\.[1-4]\.0|0\.3\.1|1\.[01]\.0)$/;

/**
 * The plugin whose installer picks the first configuration when it starts, moves its entry to the end, and then
 * maintains only that file. So an entry behind the gate means that it picked the copy.
 */
const ISTIO = "istio-cni";

type CniDirectories = Pick<CniPaths, "CNIBinDir" | "CNIConfDir">;

/** The result of {@link placeGate}. */
export type GatePlacement =
  /** The directory has no configuration of another CNI. It then has no copy either. */
  | { readonly state: "empty" }
  /** The runtime could not run the gate, so it was removed. `reason` includes a remedy. */
  | { readonly state: "unusable"; readonly reason: string }
  /** Because of another installer, new pods do not pass the gate. */
  | { readonly state: "aside"; readonly reason: string; readonly remedy: string }
  /** The runtime's configuration leads to the copy at `path`. `isDirect` is false if it does so through Multus. */
  | { readonly state: "added"; readonly original: string; readonly path: string; readonly isDirect: boolean };

/**
 * Maintains the copy of the primary network's configuration that has the gate, and retires all other copies.
 * Idempotent. Calls `onWrite` if the copy had to be written.
 * @param prepare Makes the gate able to run. It is called once nothing else is in the way, before the copy is written.
 *   If it throws, the gate is removed.
 * @throws If the primary configuration is unreadable or invalid. An earlier copy then stays in place.
 */
export async function placeGate(
  paths: CniPaths,
  onWrite: () => void,
  prepare?: () => Promise<void>,
): Promise<GatePlacement> {
  const confDir = paths.CNIConfDir;
  await removeFiles([join(confDir, NETWORK_CONFIG)]);
  const files = await readConfigs(confDir);
  const foreign = files.filter(({ name }) => !isOwn(name));
  if (foreign[0] === undefined) {
    // A CNI deletes its file to make the node unready, and containerd writes its template only into an empty directory.
    await retireCopies(paths);
    return { state: "empty" };
  }

  const primary = foreign.find((file) => !isDelegating(file) && !isIstioCopy(file, foreign) && !leadsToGate(file.text));
  if (primary === undefined) {
    await retireCopies(paths);
    const reason = `${foreign[0].name} delegates to a network that has no configuration in ${confDir}`;
    return { state: "aside", reason, remedy: "Let Multus discover the primary network" };
  }
  const failure = `Cannot add the ${GATE_PLUGIN} plugin to CNI configuration ${primary.name}`;
  let original: ConfigList;
  try {
    original = primary.list ?? parseConfig(primary);
  } catch (cause) {
    throw new AgentError("AGENT_CNI", `${failure}: ${messageOf(cause)}`, { cause });
  }

  const name = copyNameOf(primary);
  const copy = files.find((file) => file.name === name);
  // A copy would keep Istio's entry if Istio were removed while the agent is down, and then no pod could start.
  if (copy === undefined && hasType(original.plugins, ISTIO)) {
    await retireCopies(paths);
    const reason = `${ISTIO} maintains ${primary.name}, and a copy with the gate would hide that file from the runtime`;
    return { state: "aside", reason, remedy: `Uninstall ${ISTIO} and install it again while the agent runs` };
  }

  const writtenAtMs = (file: ConfigFile | undefined) => file && modifiedAtMs(join(confDir, file.name));
  const isCopyNewer = ((await writtenAtMs(copy)) ?? 0) > ((await writtenAtMs(primary)) ?? 0);
  const desired = await gatedList(paths, original, copy?.list, isCopyNewer);
  let obstacle = await findObstacle(desired, original, paths.CNIBinDir);
  obstacle ??= await prepare?.().then(() => undefined, messageOf);
  if (obstacle !== undefined) {
    await removeGate(paths);
    return { state: "unusable", reason: `${failure}: ${obstacle}` };
  }
  if (!isDeepStrictEqual(copy?.list, desired)) {
    await writeConfig(join(confDir, name), desired);
    onWrite();
  }
  await retireCopies(paths, name);

  const [active] = await readConfigs(confDir);
  if (active !== undefined && !leadsToGate(active.text)) {
    const reason = `${active.name} takes precedence and does not delegate to ${name}`;
    return { state: "aside", reason, remedy: "Restart the node's pod that maintains that file, such as Multus" };
  }
  return { state: "added", original: primary.name, path: join(confDir, name), isDirect: active?.name === name };
}

/**
 * Removes the gate from every CNI configuration, including those in which another installer embedded it, and removes
 * the pod network's configuration. Idempotent. Returns a description of each removed item.
 */
export async function removeGate(paths: CniDirectories): Promise<string[]> {
  const confDir = paths.CNIConfDir;
  // Copies go first, so that an installer that watches one does not embed the gate again.
  const retired = await retireCopies(paths);
  const network = await removeFiles([join(confDir, NETWORK_CONFIG)]);
  const edited = await editForeignConfigs(confDir, withoutGate);
  return [...retired, ...network, ...edited.map((path) => `the gate from ${path}`)];
}

/** Returns whether a configuration runs other configurations, as those of Multus do. */
function isDelegating({ list }: ConfigFile): boolean {
  const plugins = list?.plugins.filter(isObject) ?? [];
  return plugins.some((plugin) => "delegates" in plugin || "clusterNetwork" in plugin);
}

/** Returns whether `file` is the copy of a later network that Istio keeps with its setting `istioOwnedCNIConfig`. */
function isIstioCopy({ list, name }: ConfigFile, foreign: readonly ConfigFile[]): boolean {
  if (list === undefined || !hasType(list.plugins, ISTIO)) return false;
  return foreign.some((other) => other.name > name && other.list?.["name"] === list["name"]);
}

/** Returns the original's plugins, the gate, and then the plugins that other installers appended to `copy`. */
async function gatedList(
  paths: CniPaths,
  original: ConfigList,
  copy: ConfigList | undefined,
  isCopyNewer: boolean,
): Promise<ConfigList> {
  // An installer that edits every file moves its plugin behind the gate. Moving it back would start a rewrite loop.
  const appended = appendedTo(copy, original);
  const copied = original.plugins.filter((plugin) => !hasType(appended, typeOf(plugin)));
  // An uninstaller cleans one file and deletes its executable, in either order. So the gate's entry remembers what was
  // taken out of the copy, although such a plugin is copied again for as long as it can run.
  const wasEdited = copy !== undefined && hasType(copy.plugins, GATE_PLUGIN) && isCopyNewer;
  const removedFromCopy = copied.slice(1).filter((plugin) => {
    const wasTakenOut = wasEdited && !hasType(copy.plugins, typeOf(plugin));
    return wasTakenOut || removedTypes(copy).includes(typeOf(plugin));
  });
  const onlyInCopy = appended.filter((plugin) => !hasType(original.plugins, typeOf(plugin)));
  const gate = { ...gateConfig(paths), ...(removedFromCopy.length > 0 && { removed: removedFromCopy.map(typeOf) }) };
  const plugins = [...copied, gate, ...appended];
  const suspects = [...removedFromCopy, ...onlyInCopy];
  return { ...original, plugins: await withoutUninstalled(plugins, suspects, original, paths.CNIBinDir) };
}

/** Returns `plugins` without the `suspects` whose executable is gone. Each of them would stop every pod. */
async function withoutUninstalled(
  plugins: readonly unknown[],
  suspects: readonly unknown[],
  original: ConfigList,
  binDir: string,
): Promise<unknown[]> {
  const isInstalled = async (plugin: unknown): Promise<boolean> =>
    (await modifiedAtMs(join(binDir, String(typeOf(plugin))))) !== undefined;
  const kept = new Set(plugins);
  // A directory without the primary plugin is not the runtime's, and proves nothing.
  if (suspects.length > 0 && (await isInstalled(original.plugins[0])))
    for (const plugin of suspects) if (!(await isInstalled(plugin))) kept.delete(plugin);
  return [...kept];
}

/** Returns the plugins that other installers appended to a copy, which may have been retired. */
function appendedTo(copy: ConfigList | undefined, original: ConfigList): unknown[] {
  const plugins = copy?.plugins ?? [];
  const gateIndex = plugins.findLastIndex((plugin) => typeOf(plugin) === GATE_PLUGIN);
  if (gateIndex >= 0) return plugins.slice(gateIndex + 1);
  const lastCopiedIndex = plugins.findLastIndex((plugin) => hasType(original.plugins, typeOf(plugin)));
  return lastCopiedIndex >= 0 ? plugins.slice(lastCopiedIndex + 1) : [];
}

/** Returns the reason why the runtime could not run the gate from `binDir` as part of `list`, with a remedy. */
async function findObstacle(list: ConfigList, original: ConfigList, binDir: string): Promise<string | undefined> {
  const version = list["cniVersion"];
  if (typeof version === "string" && !GATE_VERSIONS.test(version))
    return `cniVersion ${version} is not supported. Upgrade Bulrush`;
  // The runtime finds the original's plugins, so a directory that lacks one of them is not the runtime's.
  const copied = list.plugins.filter(isObject).filter((plugin) => original.plugins.includes(plugin));
  const missing = new Set<string>();
  for (const plugin of copied)
    for (const type of [typeOf(plugin), typeOf(plugin["ipam"])])
      if (typeof type === "string" && (await modifiedAtMs(join(binDir, type))) === undefined) missing.add(type);
  if (missing.size === 0) return undefined;
  return `${binDir} lacks the plugins ${[...missing].join(", ")}. Set cni.binDir to the runtime's plugin directory`;
}

/** Retires every copy except the one named `keep`. Returns a description of each removed item. */
async function retireCopies(paths: CniDirectories, keep?: string): Promise<string[]> {
  const confDir = paths.CNIConfDir;
  const files = await readConfigs(confDir);
  const removed: string[] = [];
  for (const copy of files)
    if (copy.name.endsWith(GATED_SUFFIX) && copy.name !== keep) pushAll(removed, await retireCopy(paths, copy, files));
  const redirected = await editForeignConfigs(confDir, withoutDeletedCopy);
  return [...removed, ...redirected.map((path) => `the reference to the gate from ${path}`)];
}

/** Deletes a copy. If another installer maintains its plugin only there, the copy stays, up to date and without the gate. */
async function retireCopy(paths: CniDirectories, copy: ConfigFile, files: readonly ConfigFile[]): Promise<string[]> {
  const confDir = paths.CNIConfDir;
  const path = join(confDir, copy.name);
  const source = files.find((file) => copyNameOf(file) === copy.name);
  if (source?.list === undefined || copy.list === undefined) return removeFiles([path]);

  let original = source.list;
  const abandoned = abandonedTypes(copy.list);
  if (abandoned.some((type) => hasType(original.plugins, type))) {
    original = { ...original, plugins: original.plugins.filter((plugin) => !abandoned.includes(typeOf(plugin))) };
    await replaceForeignConfig(join(confDir, source.name), original);
  }
  const onlyInCopy = appendedTo(copy.list, original).filter((plugin) => !hasType(original.plugins, typeOf(plugin)));
  const ownPlugins = await withoutUninstalled(onlyInCopy, onlyInCopy, original, paths.CNIBinDir);
  if (ownPlugins.length === 0) return removeFiles([path]);
  const desired = { ...original, plugins: [...original.plugins, ...ownPlugins] };
  if (!isDeepStrictEqual(copy.list, desired)) await writeConfig(path, desired);
  if (!hasType(copy.list.plugins, GATE_PLUGIN)) return [];
  return [`the gate from ${path}. Another CNI installer uses this file: delete it, then restart that installer's pod`];
}

/**
 * Returns the plugins whose entry in the original no installer maintains, so that it can stop every pod: those that were
 * uninstalled through the copy, and Istio's once it has moved there.
 */
function abandonedTypes(copy: ConfigList): unknown[] {
  const gateIndex = copy.plugins.findIndex((plugin) => typeOf(plugin) === GATE_PLUGIN);
  if (gateIndex < 0) return [];
  const uninstalled = removedTypes(copy).filter((type) => !hasType(copy.plugins, type));
  return hasType(copy.plugins.slice(gateIndex), ISTIO) ? [...uninstalled, ISTIO] : uninstalled;
}

/** Returns the types of the original's plugins that their installers have taken out of the copy. */
function removedTypes(copy: ConfigList | undefined): unknown[] {
  const gate = copy?.plugins.findLast((plugin) => typeOf(plugin) === GATE_PLUGIN);
  return isObject(gate) && Array.isArray(gate["removed"]) ? gate["removed"] : [];
}

/** Applies `edit` to the other installers' files that lead to the gate. Returns the paths of those that changed. */
async function editForeignConfigs(
  confDir: string,
  edit: (config: unknown, files: readonly ConfigFile[]) => unknown,
): Promise<string[]> {
  const files = await readConfigs(confDir);
  const changed: string[] = [];
  for (const { list, name, text } of files) {
    if (isOwn(name) || list === undefined || !leadsToGate(text)) continue;
    const config: unknown = JSON.parse(text);
    const edited = edit(config, files);
    if (isDeepStrictEqual(edited, config)) continue;
    const path = join(confDir, name);
    await replaceForeignConfig(path, edited);
    changed.push(path);
  }
  return changed;
}

/** Replaces another installer's file, and keeps its permissions. */
async function replaceForeignConfig(path: string, config: unknown): Promise<void> {
  const { mode } = await stat(path);
  await writeConfig(path, config, mode);
}

/**
 * Returns a configuration or a list in which Multus's path of a copy that is not among `files` is that of the original.
 * Multus's daemon keeps this change, because it rewrites its file only when the copy is written.
 */
function withoutDeletedCopy(config: unknown, files: readonly ConfigFile[]): unknown {
  if (!isObject(config)) return config;
  const { clusterNetwork, plugins } = config;
  if (Array.isArray(plugins)) return { ...config, plugins: plugins.map((plugin) => withoutDeletedCopy(plugin, files)) };
  if (typeof clusterNetwork !== "string" || !clusterNetwork.endsWith(GATED_SUFFIX)) return config;
  const copyName = basename(clusterNetwork);
  if (files.some(({ name }) => name === copyName)) return config;
  const source = files.find((file) => copyNameOf(file) === copyName);
  // Some CNIs delete their file while they restart.
  const sourceName = source?.name ?? copyName.replace(GATED_SUFFIX, ".conflist");
  return { ...config, clusterNetwork: join(dirname(clusterNetwork), sourceName) };
}

/** Returns a configuration or a list without the gate, at any depth. */
function withoutGate(config: unknown): unknown {
  if (!isObject(config)) return config;
  const { delegates, plugins } = config;
  if (Array.isArray(delegates)) return { ...config, delegates: delegates.map(withoutGate) };
  if (!Array.isArray(plugins)) return config;
  return { ...config, plugins: plugins.filter((plugin) => typeOf(plugin) !== GATE_PLUGIN).map(withoutGate) };
}

function copyNameOf({ name }: ConfigFile): string {
  return parse(name).name + GATED_SUFFIX;
}

function hasType(plugins: readonly unknown[], type: unknown): boolean {
  return plugins.some((plugin) => typeOf(plugin) === type);
}

function typeOf(plugin: unknown): unknown {
  return isObject(plugin) ? plugin["type"] : undefined;
}
