import { accessSync, constants, existsSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type DatastoreConfig,
  datastoreConfigFromEnvironment,
  DatastoreError,
  type KubernetesDatastoreConfig,
  withEtcdSettings,
} from "@bulrush/datastore";
import type { SettingsReadResult } from "@bulrush/service";
import { readLocalSources } from "@bulrush/config/node";
import type { LoadedConfig } from "@bulrush/config";
import { DEFAULT_CONFIG_FILE, loadTyphaConfig } from "../config/load-typha-config.ts";
import type { TyphaConfig } from "../config/typha-table.ts";

type Env = Readonly<Record<string, string | undefined>>;

export interface ReadSettings extends SettingsReadResult {
  readonly loaded: LoadedConfig<TyphaConfig>;
}

/** Reads the settings from the environment and the optional settings file. */
export function readSettings(env: Env, configFile: string | undefined): ReadSettings {
  const loaded = loadTyphaConfig(readLocalSources(env, configFile ?? DEFAULT_CONFIG_FILE));
  return { loaded, problems: loaded.errors.map(({ message }) => message) };
}

/**
 * Returns the client configuration for the Kubernetes API that hosts Typha's Service. If the datastore is Kubernetes,
 * the datastore's configuration is reused.
 */
export function servicesConfig(env: Env, datastore: DatastoreConfig): KubernetesDatastoreConfig {
  if (datastore.type === "kubernetes") return datastore;
  return datastoreConfigFromEnvironment(
    { ...env, TYPHA_DATASTORETYPE: "kubernetes" },
    "TYPHA_",
  ) as KubernetesDatastoreConfig;
}

/**
 * Returns the datastore configuration. Typha's own settings override shared variables such as DATASTORE_TYPE.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG
 */
export function datastoreConfig(env: Env, config: TyphaConfig): DatastoreConfig {
  const { DatastoreType, EtcdAddr, EtcdScheme, EtcdEndpoints } = config;
  const mergedEnv = withEtcdSettings(env, config);
  const { CALICO_ETCD_ENDPOINTS: endpoints } = mergedEnv;
  const usesAddress = EtcdEndpoints.length === 0 && endpoints !== env["CALICO_ETCD_ENDPOINTS"];
  if (usesAddress && (EtcdAddr === "" || EtcdScheme === ""))
    throw new DatastoreError("etcd needs EtcdEndpoints, or both EtcdAddr and EtcdScheme", {
      code: "DATASTORE_BAD_CONFIG",
    });
  const datastore = datastoreConfigFromEnvironment(
    {
      ...mergedEnv,
      ...(DatastoreType !== "" && { TYPHA_DATASTORETYPE: DatastoreType }),
    },
    "TYPHA_",
  );
  if (datastore.type !== "file" || config.StateDir === "") return datastore;
  return { ...datastore, stateDirectory: config.StateDir === "auto" ? defaultStateDir(env) : config.StateDir };
}

function defaultStateDir(env: Env): string {
  const system = "/var/lib/bulrush-typha";
  try {
    accessSync(existsSync(system) ? system : dirname(system), constants.W_OK);
    return system;
  } catch {
    const base = env["XDG_STATE_HOME"] || (env["HOME"] && join(env["HOME"], ".local/state"));
    return base ? join(base, "bulrush-typha") : system;
  }
}
