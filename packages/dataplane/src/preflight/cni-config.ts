/** A node has no pod bridge before its first pod. Until then, only its CNI configuration says whether it will get one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@bulrush/base";
import { listDirectory } from "@bulrush/base/files";
import type { FelixConfig } from "@bulrush/config";
import { isObject } from "@bulrush/model";
import { KERNEL_FEATURES } from "../config/kernel-features.ts";

export function cniDirectory({ CNIConfDir }: FelixConfig): string {
  return CNIConfDir || "/etc/cni/net.d";
}

/**
 * Reads the configuration that container runtimes use: the first in lexical order. Its first plugin attaches the pod.
 * An invalid file has no plugins. Returns undefined if there is no file, and throws other `node:fs` errors.
 */
export function readCniConfig(
  directory: string,
): { readonly path: string; readonly plugins: readonly unknown[] } | undefined {
  const name = listDirectory(directory)
    .filter((file) => /\.(conf|conflist|json)$/.test(file))
    .sort()[0];
  if (name === undefined) return undefined;
  const path = join(directory, name);
  return { path, plugins: parsePlugins(readFileSync(path, "utf8")) };
}

function parsePlugins(text: string): readonly unknown[] {
  try {
    const config: unknown = JSON.parse(text);
    if (!isObject(config)) return [];
    return Array.isArray(config["plugins"]) ? config["plugins"] : [config];
  } catch {
    return [];
  }
}

/** Returns true if a plugin's configuration puts pods on a bridge, as flannel's does unless it names another delegate. */
export function attachesToBridge(plugin: unknown): boolean {
  if (!isObject(plugin)) return false;
  if (plugin["type"] !== "flannel") return plugin["type"] === "bridge";
  const delegate = isObject(plugin["delegate"]) ? plugin["delegate"]["type"] : undefined;
  return delegate === undefined || delegate === "bridge";
}

/** Returns why a kernel without the bridge family might not police a new pod, or undefined if it would. */
export function missingBridgeFamilyProblem(settings: FelixConfig): string | undefined {
  const lack = `the kernel lacks ${KERNEL_FEATURES.bridge.option}`;
  const directory = cniDirectory(settings);
  try {
    const plugin = readCniConfig(directory)?.plugins[0];
    // On a new node, the CNI plugin's installer starts at the same time as the agent.
    if (plugin === undefined)
      return `${lack}, and ${directory} (Helm: cni.confDir) has no CNI configuration that rules out a bridge`;
    return attachesToBridge(plugin) ? `${lack}, and the CNI plugin puts pods on a bridge` : undefined;
  } catch (error) {
    return `${lack}, and the CNI configuration is unreadable (${messageOf(error)})`;
  }
}
