import { loadFelixConfig } from "@bulrush/config";
import { type Budget, BUDGET_VARIABLE, COUNTS, DEFAULT_BUDGET } from "@bulrush/convert";
import { readApiConfigFile } from "./api-config.ts";
import { badConfig, type Env, isTrue, readVariable } from "./api/environment.ts";
import { type EtcdDatastoreConfig, etcdConfigFromEnvironment } from "./drivers/etcd/etcd-config.ts";
import type { FileDatastoreConfig } from "./drivers/file/file-config.ts";
import {
  type KubernetesDatastoreConfig,
  kubernetesConfigFromEnvironment,
} from "./drivers/kubernetes/kubernetes-config.ts";

/** The datastore type and its connection settings. See {@link openDatastore}. */
export type DatastoreConfig = (FileDatastoreConfig | KubernetesDatastoreConfig | EtcdDatastoreConfig) & {
  /** The budget of each namespace, for syncers. Absent for the default. */
  readonly budget?: Budget;
};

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
  const budget = budgetFromEnvironment(env);
  const connection = connectionFromEnvironment(env, prefix);
  const hasUser = prefix === "" && connection.type === "kubernetes";
  return { ...connection, ...(hasUser && { userEnv: proxyVariables(env) }), ...(budget && { budget }) };
}

/**
 * Reads BULRUSH_BUDGET, such as "rules=20000,sets=8000". Other counts keep their default. Returns undefined if it is unset.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG
 */
export function budgetFromEnvironment(env: Env): Budget | undefined {
  const text = env[BUDGET_VARIABLE];
  if (!text) return undefined;
  const limits = text.split(",").map((part) => {
    const [, name, limit] = /^\s*(\w+)=([1-9]\d{0,11})\s*$/.exec(part) ?? [];
    const count = COUNTS.find((known) => known === name);
    if (count !== undefined) return [count, Number(limit)] as const;
    throw badConfig(`${BUDGET_VARIABLE} has "${part}", expected NAME=NUMBER with one of ${COUNTS.join(", ")}`);
  });
  return { ...DEFAULT_BUDGET, ...Object.fromEntries(limits) };
}

function proxyVariables(env: Env): Env {
  return Object.fromEntries(Object.entries(env).filter(([name]) => /^(?:https?|no)_proxy$/i.test(name)));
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
  if (file !== "") {
    if (chosen === "" && directory !== "")
      throw badConfig("BULRUSH_DATASTORE_CONFIG and BULRUSH_DATASTORE_DIR are both set; set only one of them");
    const config = readApiConfigFile(file, env);
    if (chosen === "" || chosen === config.type) return config;
    throw badConfig(
      `${variable} is "${chosen}", but BULRUSH_DATASTORE_CONFIG names ${file}, which specifies "${config.type}"`,
    );
  }
  const remoteType = readVariable(env, "ETCD_ENDPOINTS") ? "etcdv3" : "kubernetes";
  const type = chosen || (directory === "" ? remoteType : "file");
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
