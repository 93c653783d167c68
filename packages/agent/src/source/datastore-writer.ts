import type { FelixConfig } from "@bulrush/config";
import {
  type DatastoreConfig,
  datastoreConfigFromEnvironment,
  type KubernetesDatastoreConfig,
  withEtcdSettings,
} from "@bulrush/datastore";

/** Returns the datastore connection settings, even if the agent reads from Typha. Throws DATASTORE_BAD_CONFIG. */
export function datastoreOf(config: FelixConfig, env: Readonly<Record<string, string | undefined>>): DatastoreConfig {
  return datastoreConfigFromEnvironment(
    {
      ...withEtcdSettings(env, config),
      // Pass the effective prefix, because an invalid FELIX_INTERFACEPREFIX may have been replaced by its last good
      // value.
      ...(env["FELIX_INTERFACEPREFIX"] && { FELIX_INTERFACEPREFIX: config.InterfacePrefix.join() }),
      ...(config.DatastoreType !== "" && { FELIX_DATASTORETYPE: config.DatastoreType }),
    },
    "FELIX_",
  );
}

/** Returns the settings of the Kubernetes API, for discovering a Service. Throws DATASTORE_BAD_CONFIG. */
export function kubernetesOf(
  config: FelixConfig,
  env: Readonly<Record<string, string | undefined>>,
): KubernetesDatastoreConfig {
  return datastoreOf({ ...config, DatastoreType: "kubernetes" }, env) as KubernetesDatastoreConfig;
}
