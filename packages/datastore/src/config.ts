import { loadFelixConfig } from "@bulrush/config";
import { BUDGET_VARIABLES, type Budgets, DEFAULT_BUDGETS, FREE_COST } from "@bulrush/convert";
import { readApiConfigFile } from "./api-config.ts";
import { badConfig, type Env, isTrue, readVariable } from "./api/environment.ts";
import { type EtcdDatastoreConfig, etcdConfigFromEnvironment } from "./drivers/etcd/etcd-config.ts";
import type { FileDatastoreConfig } from "./drivers/file/file-config.ts";
import {
  type KubernetesDatastoreConfig,
  kubernetesConfigFromEnvironment,
} from "./drivers/kubernetes/kubernetes-config.ts";

/** The datastore type and its connection settings. See {@link openDatastore}. */
export type DatastoreConfig = FileDatastoreConfig | KubernetesDatastoreConfig | EtcdDatastoreConfig;

/**
 * Reads the datastore configuration from environment variables.
 *
 * `<prefix>DATASTORETYPE` overrides `DATASTORE_TYPE`. If neither is set, the type is `file` when BULRUSH_DATASTORE_DIR
 * is set, `etcdv3` when ETCD_ENDPOINTS is set, and otherwise `kubernetes`. Calico's variables also accept a `CALICO_`
 * prefix, which takes precedence.
 *
 * If BULRUSH_DATASTORE_CONFIG is set, the settings come from that CalicoAPIConfig file instead. A datastore type set in
 * the environment must match the type in the file.
 *
 * @param prefix "TYPHA_", "FELIX_", or "" for command-line tools.
 * @throws DatastoreError DATASTORE_BAD_CONFIG, naming the variable.
 */
export function datastoreConfigFromEnvironment(env: Env, prefix: "TYPHA_" | "FELIX_" | "" = ""): DatastoreConfig {
  const budgets = budgetsFromEnvironment(env);
  return { ...connectionFromEnvironment(env, prefix), ...(budgets && { budgets }) };
}

/**
 * Reads the per-object and per-namespace limits on processing cost from their environment variables. Returns undefined
 * if neither is set.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG, naming the invalid variable.
 */
export function budgetsFromEnvironment(env: Env): Budgets | undefined {
  if (!Object.values(BUDGET_VARIABLES).some((variable) => env[variable])) return undefined;
  const read = (budget: keyof Budgets): number => {
    const variable = BUDGET_VARIABLES[budget];
    const value = Number(env[variable] || DEFAULT_BUDGETS[budget]);
    if (Number.isSafeInteger(value) && value >= FREE_COST) return value;
    throw badConfig(`${variable} is "${env[variable]}", expected a whole number of at least ${FREE_COST}`);
  };
  return { object: read("object"), namespace: read("namespace") };
}

function connectionFromEnvironment(env: Env, prefix: string): DatastoreConfig {
  const prefixes = env["FELIX_INTERFACEPREFIX"] ?? "";
  // Pod interface names derive from FELIX_INTERFACEPREFIX, so validate it with the agent's configuration parser.
  const [invalid] = prefixes === "" ? [] : loadFelixConfig({ env: { FELIX_INTERFACEPREFIX: prefixes } }).errors;
  if (invalid !== undefined) throw badConfig(invalid.message);
  const directory = env["BULRUSH_DATASTORE_DIR"] ?? "";
  const componentType = prefix === "" ? "" : (env[`${prefix}DATASTORETYPE`] ?? "");
  const variable = componentType === "" ? "DATASTORE_TYPE" : `${prefix}DATASTORETYPE`;
  const chosen = componentType === "" ? (readVariable(env, "DATASTORE_TYPE") ?? "") : componentType;
  const file = env["BULRUSH_DATASTORE_CONFIG"] ?? "";
  if (file !== "") return fromFile(file, env, { chosen, variable, directory });
  const type =
    chosen === ""
      ? directory !== ""
        ? "file"
        : readVariable(env, "ETCD_ENDPOINTS")
          ? "etcdv3"
          : "kubernetes"
      : chosen;
  switch (type) {
    case "file":
      if (directory === "") throw badConfig(`${variable} is "file" but BULRUSH_DATASTORE_DIR is not set`);
      return {
        type,
        directory,
        usePodCIDR: isTrue(readVariable(env, "USE_POD_CIDR")),
        ...(prefixes !== "" && { interfacePrefix: prefixes }),
      };
    case "etcdv3":
      return etcdConfigFromEnvironment(env);
    case "kubernetes":
      return kubernetesConfigFromEnvironment(env);
    default:
      throw badConfig(`${variable} is "${type}", expected "kubernetes", "etcdv3" or "file"`);
  }
}

function fromFile(
  file: string,
  env: Env,
  envSettings: { readonly chosen: string; readonly variable: string; readonly directory: string },
): DatastoreConfig {
  const { chosen, variable, directory } = envSettings;
  if (chosen === "" && directory !== "")
    throw badConfig("BULRUSH_DATASTORE_CONFIG and BULRUSH_DATASTORE_DIR are both set; set only one of them");
  const config = readApiConfigFile(file, env);
  if (chosen === "" || chosen === config.type) return config;
  throw badConfig(
    `${variable} is "${chosen}", but BULRUSH_DATASTORE_CONFIG names ${file}, which specifies "${config.type}"`,
  );
}
