/** Decides whether a command addresses the standalone host on which it runs, and finds that host's directory. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { canConnect } from "@bulrush/base/can-connect";
import type { StandaloneReport } from "@bulrush/dataplane";
import { type DatastoreConfig, datastoreConfigFromEnvironment } from "@bulrush/datastore";
import { hasKubeconfig } from "@bulrush/kube";
import { DEFAULT_SOCKET, queryAgent } from "../agent/agent-client.ts";
import { namesCluster } from "../cli/cluster-options.ts";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { settingOf } from "../cli/tls-options.ts";

export const TYPHA_ADMIN_PORT = "9097";
/** The directory that the packages configure. */
const DEFAULT_DIRECTORY = "/etc/bulrush/policy";
/**
 * systemd keeps the first path while the packaged Typha runs, and the second while its unit is enabled, even if Typha
 * has crashed. Unlike a port, neither can belong to another user.
 */
const TYPHA_PATHS = ["/run/bulrush-typha", "/etc/systemd/system/multi-user.target.wants/bulrush-typha.service"];

/** Returns whether the environment configures no datastore, or a file datastore without its directory. */
export function needsDirectory(env: CommandIo["env"]): boolean {
  if (env["BULRUSH_DATASTORE_DIR"] || env["BULRUSH_DATASTORE_CONFIG"]) return false;
  const type = env["CALICO_DATASTORE_TYPE"] || env["DATASTORE_TYPE"];
  if (type) return type === "file";
  const config = datastoreConfigFromEnvironment(env);
  return config.type === "kubernetes" && !hasKubeconfig(config) && config.inCluster === undefined;
}

/**
 * Asks this host's agent whether it is standalone, and which directory it reads. If no agent responds, the packages'
 * directory stands in for it. Returns undefined on any other host.
 */
async function localHost(): Promise<Pick<StandaloneReport, "directory"> | undefined> {
  try {
    const report = await queryAgent<StandaloneReport | null>({ get: () => DEFAULT_SOCKET }, "/api/v1/standalone");
    return report ?? undefined;
  } catch {
    return existsSync(DEFAULT_DIRECTORY) ? { directory: DEFAULT_DIRECTORY } : undefined;
  }
}

/** Returns the configured datastore, or else this host's directory. @throws DatastoreError DATASTORE_BAD_CONFIG */
export async function findDatastore({ env }: CommandIo): Promise<DatastoreConfig> {
  const directory = needsDirectory(env) ? (await localHost())?.directory : undefined;
  return datastoreConfigFromEnvironment(directory === undefined ? env : { ...env, BULRUSH_DATASTORE_DIR: directory });
}

/** Returns whether a command should ask the local agent, because nothing selects a Typha or another datastore. */
export async function addressesLocalHost(args: Arguments, io: CommandIo): Promise<boolean> {
  if (args.has("socket")) return true;
  if (args.has("admin") || namesCluster(args)) return false;
  const config = needsDirectory(io.env) ? undefined : datastoreConfigFromEnvironment(io.env);
  const host = config?.type === "kubernetes" ? undefined : await localHost();
  if (host === undefined) return false;
  // A Typha on the same host speaks for the whole fleet, including this agent.
  if (host.directory === undefined) return !(await canConnect({ port: localTyphaPort(io) }));
  return config === undefined || (config.type === "file" && resolve(config.directory) === host.directory);
}

function localTyphaPort({ env }: CommandIo): number {
  return Number(settingOf(env, "TYPHA_ADMINPORT") ?? TYPHA_ADMIN_PORT);
}

/** Returns whether this host is a replica's. The packages start a standalone agent there too, which --socket selects. */
export function addressesLocalTypha(args: Arguments): boolean {
  return !args.has("socket") && TYPHA_PATHS.some((path) => existsSync(path));
}
