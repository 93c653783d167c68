import { accessSync, constants, existsSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type DatastoreConfig,
  datastoreConfigFromEnvironment,
  DatastoreError,
  type KubernetesDatastoreConfig,
  withEtcdSettings,
} from "@bulrush/datastore";

export type Env = Readonly<Record<string, string | undefined>>;

/** The settings of a server that select its datastore. */
export type DatastoreSettings = Parameters<typeof withEtcdSettings>[1] & {
  readonly DatastoreType: string;
  readonly StateDir: string;
};

/** Returns the client configuration for the Kubernetes API: that of the datastore, if it is Kubernetes. */
export function kubernetesConfig(env: Env, datastore: DatastoreConfig): KubernetesDatastoreConfig {
  if (datastore.type === "kubernetes") return datastore;
  return datastoreConfigFromEnvironment(
    { ...env, TYPHA_DATASTORETYPE: "kubernetes" },
    "TYPHA_",
  ) as KubernetesDatastoreConfig;
}

/**
 * Returns the datastore configuration. The server's own settings override shared variables such as DATASTORE_TYPE.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG
 */
export function datastoreConfig(env: Env, config: DatastoreSettings, program: string): DatastoreConfig {
  const { DatastoreType, EtcdAddr, EtcdScheme, EtcdEndpoints } = config;
  const mergedEnv = withEtcdSettings(env, config);
  const { CALICO_ETCD_ENDPOINTS: endpoints } = mergedEnv;
  const usesAddress = EtcdEndpoints.length === 0 && endpoints !== env["CALICO_ETCD_ENDPOINTS"];
  if (usesAddress && (EtcdAddr === "" || EtcdScheme === ""))
    throw new DatastoreError("etcd needs EtcdEndpoints, or both EtcdAddr and EtcdScheme", {
      code: "DATASTORE_BAD_CONFIG",
    });
  const datastore = datastoreConfigFromEnvironment({ ...mergedEnv, TYPHA_DATASTORETYPE: DatastoreType }, "TYPHA_");
  if (datastore.type !== "file" || config.StateDir === "") return datastore;
  return { ...datastore, stateDirectory: stateDirectory(env, config.StateDir, program) };
}

/** Returns the directory that the setting `StateDir` stands for. */
export function stateDirectory(env: Env, setting: string, program: string): string {
  if (setting !== "auto") return setting;
  const system = join("/var/lib", program);
  try {
    accessSync(existsSync(system) ? system : dirname(system), constants.W_OK);
    return system;
  } catch {
    const base = env["XDG_STATE_HOME"] || (env["HOME"] && join(env["HOME"], ".local/state"));
    return base ? join(base, program) : system;
  }
}
