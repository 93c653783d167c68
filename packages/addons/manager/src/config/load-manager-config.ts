import { type ConfigSources, incompleteTls, loadConfig, type LoadedConfig } from "@bulrush/config";
import { serverTlsProblems } from "@bulrush/server-runtime";
import { MANAGER_TABLE, type ManagerConfig } from "./manager-table.ts";

/** Reads all settings: environment, then file, then defaults. Never throws; see `errors` of the result. */
export function loadManagerConfig(sources: ConfigSources): LoadedConfig<ManagerConfig> {
  return loadConfig(MANAGER_TABLE, { prefix: "MANAGER_", rules: managerRules, ...sources });
}

function managerRules(config: ManagerConfig): readonly string[] {
  const { TyphaKeyFile, TyphaCertFile, TyphaCAFile, TyphaCN, TyphaURISAN, TyphaTokenFile } = config;
  return [
    ...serverTlsProblems(config),
    ...incompleteTls({ TyphaKeyFile, TyphaCertFile, TyphaCAFile, "TyphaCN or TyphaURISAN": TyphaCN + TyphaURISAN }),
    ...(config.PolicyStatus !== "off" && !usesTypha(config)
      ? ["PolicyStatus needs TyphaAddr or TyphaK8sServiceName"]
      : []),
    ...(TyphaTokenFile !== "" && TyphaKeyFile === "" ? ["TyphaTokenFile needs the TLS settings for Typha"] : []),
  ];
}

/** Returns whether the cluster's state comes from Typha, and not from the datastore. */
export function usesTypha(config: ManagerConfig): boolean {
  return config.TyphaAddr !== "" || config.TyphaK8sServiceName !== "";
}
