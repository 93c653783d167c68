import type { LoadedConfig } from "@bulrush/config";
import { hasKubeconfig } from "@bulrush/kube";
import { type Env, readVariable } from "./api/environment.ts";
import { datastoreConfigFromEnvironment } from "./config.ts";

/**
 * Returns true if a daemon has no settings, and its environment names no datastore, so that retrying cannot help.
 * A daemon with any setting, even an invalid one, keeps running and reports what is wrong.
 */
export function isUnconfigured({ origins, errors }: LoadedConfig<unknown>, env: Env): boolean {
  // The image and the npm package set ConsoleDir themselves.
  const hasSettings = errors.length > 0 || origins.keys().some((name) => name !== "ConsoleDir");
  if (hasSettings || readVariable(env, "DATASTORE_TYPE")) return false;
  try {
    const datastore = datastoreConfigFromEnvironment(env);
    return datastore.type === "kubernetes" && datastore.inCluster === undefined && !hasKubeconfig(datastore);
  } catch {
    // A variable is set but invalid, which the daemon reports.
    return false;
  }
}

/** Returns the line with which an unconfigured daemon exits. `typhaVariable` is for a daemon that can read from Typha. */
export function unconfiguredMessage(program: string, typhaVariable?: string): string {
  const typha = typhaVariable === undefined ? "" : `${typhaVariable}, `;
  return `${program}: no datastore is configured. Set ${typha}BULRUSH_DATASTORE_DIR, KUBECONFIG or ETCD_ENDPOINTS. See ${program} --help.\n`;
}
