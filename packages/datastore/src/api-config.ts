import { closeSync, constants, fstatSync, openSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { decodeText, messageOf, nearestName } from "@bulrush/base";
import type * as Yaml from "@bulrush/kube/yaml";
import { CALICO_V3, isObject, type JsonObject } from "@bulrush/model";
import { type Env, omitUndefined } from "./api/environment.ts";
import { DatastoreError } from "./api/errors.ts";
import { validateEtcdConfig, type EtcdDatastoreConfig, etcdConfigFromEnvironment } from "./drivers/etcd/etcd-config.ts";
import {
  type KubernetesDatastoreConfig,
  kubernetesConfigFromEnvironment,
} from "./drivers/kubernetes/kubernetes-config.ts";

interface Field {
  readonly type: "string" | "boolean" | "number";
  /** The equivalent environment variable. Absent for inline secrets, which may only be set in the file. */
  readonly variable?: string;
}

const stringField = (variable?: string): Field => ({ type: "string", ...(variable !== undefined && { variable }) });

/** The fields of a CalicoAPIConfig `spec`. */
const FIELDS: Readonly<Record<string, Field>> = {
  datastoreType: stringField("DATASTORE_TYPE"),
  etcdEndpoints: stringField("ETCD_ENDPOINTS"),
  etcdDiscoverySrv: stringField("ETCD_DISCOVERY_SRV"),
  etcdUsername: stringField("ETCD_USERNAME"),
  etcdPassword: stringField("ETCD_PASSWORD"),
  etcdKeyFile: stringField("ETCD_KEY_FILE"),
  etcdCertFile: stringField("ETCD_CERT_FILE"),
  etcdCACertFile: stringField("ETCD_CA_CERT_FILE"),
  etcdKey: stringField(),
  etcdCert: stringField(),
  etcdCACert: stringField(),
  kubeconfig: stringField("KUBECONFIG"),
  kubeconfigInline: stringField(),
  k8sAPIEndpoint: stringField("K8S_API_ENDPOINT"),
  k8sKeyFile: stringField("K8S_KEY_FILE"),
  k8sCertFile: stringField("K8S_CERT_FILE"),
  k8sCAFile: stringField("K8S_CA_FILE"),
  k8sAPIToken: stringField(),
  k8sInsecureSkipTLSVerify: { type: "boolean", variable: "K8S_INSECURE_SKIP_TLS_VERIFY" },
  k8sCurrentContext: stringField("K8S_CURRENT_CONTEXT"),
  k8sClientQPS: { type: "number", variable: "K8S_CLIENT_QPS" },
  k8sClientBurst: { type: "number", variable: "K8S_CLIENT_BURST" },
  usePodCIDR: { type: "boolean", variable: "USE_POD_CIDR" },
  calicoAPIGroup: stringField("CALICO_API_GROUP"),
};

/** Environment variables that describe the host or pod, and therefore apply even with a config file. */
const HOST_VARIABLES = ["HOME", "KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT", "FELIX_INTERFACEPREFIX"] as const;

const KIND = "CalicoAPIConfig";
/** Size of the datastore's configuration file. A larger file is rejected. */
const MAX_BYTES = 1 << 20;

/**
 * Reads the datastore configuration from a CalicoAPIConfig file. Environment variables do not override its fields.
 * Empty and null fields are treated as unset.
 *
 * @param env Supplies only the home directory, the in-cluster API server address and the interface prefix.
 * @throws DatastoreError DATASTORE_BAD_CONFIG. The message names the file and field, and never includes a secret.
 */
export function readApiConfigFile(file: string, env: Env): KubernetesDatastoreConfig | EtcdDatastoreConfig {
  return readApiConfig(readText(file), file, env);
}

/** Parses the contents of a CalicoAPIConfig file. See {@link readApiConfigFile}. */
export function readApiConfig(
  contents: string,
  file: string,
  env: Env,
): KubernetesDatastoreConfig | EtcdDatastoreConfig {
  const values = valuesOf(specOf(contents, file), file);
  const settings: Record<string, string | undefined> = {};
  for (const name of HOST_VARIABLES) settings[name] = env[name];
  for (const [name, { variable }] of Object.entries(FIELDS)) {
    if (variable !== undefined) settings[variable] = values.get(name);
  }
  const type = values.get("datastoreType") ?? (values.has("etcdEndpoints") ? "etcdv3" : "kubernetes");
  try {
    if (type === "kubernetes") return kubernetesConfig(settings, values);
    if (type === "etcdv3") return etcdConfig(settings, values);
  } catch (error) {
    throw badConfig(file, replaceVariableNames(messageOf(error)), error);
  }
  throw badConfig(file, `spec.datastoreType is "${type}", expected "kubernetes" or "etcdv3"`);
}

function kubernetesConfig(settings: Env, values: ReadonlyMap<string, string>): KubernetesDatastoreConfig {
  const kubeconfigInline = values.get("kubeconfigInline");
  const token = values.get("k8sAPIToken");
  return { ...kubernetesConfigFromEnvironment(settings), ...omitUndefined({ kubeconfigInline, token }) };
}

function etcdConfig(settings: Env, values: ReadonlyMap<string, string>): EtcdDatastoreConfig {
  const keyPem = values.get("etcdKey");
  const certPem = values.get("etcdCert");
  const caPem = values.get("etcdCACert");
  return validateEtcdConfig({ ...etcdConfigFromEnvironment(settings), ...omitUndefined({ keyPem, certPem, caPem }) });
}

/** Reads a regular file. Other file types are rejected because reading a FIFO could block startup. */
function readText(file: string): string {
  let fd: number | undefined;
  try {
    fd = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
    const stat = fstatSync(fd);
    const { size } = stat;
    if (!stat.isFile()) throw new Error("not a regular file");
    if (size > MAX_BYTES) throw new Error(`file size is ${size} bytes, limit is ${MAX_BYTES}`);
    return decodeText(readFileSync(fd));
  } catch (error) {
    throw badConfig(file, `cannot be read: ${messageOf(error)}`, error);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

function specOf(contents: string, file: string): JsonObject {
  // Load the YAML parser on demand. An agent behind Typha imports this module but rarely has a CalicoAPIConfig file.
  const { readYamlDocument } = createRequire(import.meta.url)("@bulrush/kube/yaml") as typeof Yaml;
  const document = readYamlDocument(contents);
  if ("problem" in document) throw badConfig(file, `invalid YAML or JSON: ${document.problem} (line ${document.line})`);
  const root = document.value;
  if (!isObject(root)) throw badConfig(file, `does not contain a ${KIND}`);
  const { apiVersion, kind, metadata = {}, spec = {}, ...rest } = root;
  if (apiVersion !== CALICO_V3 || kind !== KIND) {
    const found = `${JSON.stringify(apiVersion) ?? "none"} ${JSON.stringify(kind) ?? "none"}`;
    throw badConfig(file, `apiVersion and kind are ${found.slice(0, 100)}, expected "${CALICO_V3}" "${KIND}"`);
  }
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined) throw badConfig(file, `${unknown}: unknown field`);
  if (metadata !== null && !isObject(metadata)) throw badConfig(file, "metadata: expected an object");
  if (spec === null) return {};
  if (!isObject(spec)) throw badConfig(file, "spec: expected an object");
  return spec;
}

/** Type-checks the spec fields and returns the non-empty values as strings, by field name. */
function valuesOf(spec: JsonObject, file: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const [name, value] of Object.entries(spec)) {
    const field = Object.hasOwn(FIELDS, name) ? FIELDS[name] : undefined;
    if (field === undefined) {
      const suggestion = nearestName(name, Object.keys(FIELDS));
      throw badConfig(
        file,
        `spec.${name}: unknown field${suggestion === undefined ? "" : `; did you mean ${suggestion}?`}`,
      );
    }
    if (value === null || value === "") continue;
    const isScalar = typeof value === "string" || typeof value === "number" || typeof value === "boolean";
    if (!isScalar || typeof value !== field.type) {
      const hint = isScalar && field.type === "string" ? " (put it in quotes)" : "";
      const expected = field.type === "boolean" ? "true or false" : `a ${field.type}`;
      throw badConfig(file, `spec.${name}: expected ${expected}${hint}`);
    }
    values.set(name, String(value));
  }
  return values;
}

/** Replaces environment variable names in an error message with the equivalent `spec` field paths. */
function replaceVariableNames(message: string): string {
  return message.replaceAll(/\b[A-Z][A-Z0-9_]+\b/g, (word) => {
    const entry = Object.entries(FIELDS).find(([, { variable }]) => variable === word);
    return entry === undefined ? word : `spec.${entry[0]}`;
  });
}

function badConfig(file: string, message: string, cause?: unknown): DatastoreError {
  return new DatastoreError(`${file}: ${message}`, {
    code: "DATASTORE_BAD_CONFIG",
    op: `Read ${KIND}`,
    ...(cause !== undefined && { cause }),
  });
}
