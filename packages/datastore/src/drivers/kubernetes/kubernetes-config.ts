import { delimiter } from "node:path";
import type { Budgets } from "@bulrush/convert";
import type { KubeSettings } from "@bulrush/kube";
import { DatastoreError } from "../../api/errors.ts";

/** The API groups in which Calico's CRDs can be served. */
export type CalicoGroupVersion = "crd.projectcalico.org/v1" | "projectcalico.org/v3";

/** Connection and list/watch settings for the Kubernetes datastore. */
export interface KubernetesDatastoreConfig extends KubeSettings {
  readonly type: "kubernetes";
  /** The API group of Calico's CRDs. By default, it is detected through API discovery. */
  readonly apiGroup?: CalicoGroupVersion;
  /** The prefix of workload interface names (FELIX_INTERFACEPREFIX). Defaults to "cali". */
  readonly interfacePrefix?: string;
  /** Whether tunnel addresses and IPAM blocks derive from node pod CIDRs. Defaults to false. */
  readonly usePodCIDR?: boolean;
  /** Whether to ignore the addresses that agents publish in a pod annotation. Defaults to false. */
  readonly ignoreEarlyAddresses?: boolean;
  /** Overrides the default limits on the estimated processing cost of resources. */
  readonly budgets?: Budgets;
  /** Idle time after which a watch is restarted. Defaults to 90,000 ms, because bookmarks arrive every minute. */
  readonly watchIdleTimeoutMs?: number;
}

type Env = Readonly<Record<string, string | undefined>>;

/**
 * Reads the Kubernetes configuration from K8S_* and KUBECONFIG. A variable with the `CALICO_` prefix takes precedence.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG, naming the variable.
 */
export function kubernetesConfigFromEnvironment(env: Env): KubernetesDatastoreConfig {
  const read = (name: string): string | undefined => env[`CALICO_${name}`] || env[name] || undefined;
  const kubeconfig = read("KUBECONFIG")
    ?.split(delimiter)
    .filter((path) => path !== "");
  const host = env["KUBERNETES_SERVICE_HOST"] || undefined;
  const inCluster = host === undefined ? undefined : { host, port: env["KUBERNETES_SERVICE_PORT"] || "443" };
  const server = validateUrl("K8S_API_ENDPOINT", read("K8S_API_ENDPOINT"));
  return {
    type: "kubernetes",
    usePodCIDR: isTrue(read("USE_POD_CIDR")),
    ...omitUndefined({
      kubeconfig: kubeconfig !== undefined && kubeconfig.length > 0 ? kubeconfig : undefined,
      home: env["HOME"] || env["USERPROFILE"] || undefined,
      inCluster,
      server,
      keyFile: read("K8S_KEY_FILE"),
      certFile: read("K8S_CERT_FILE"),
      caFile: read("K8S_CA_FILE"),
      insecureSkipTlsVerify: isTrue(read("K8S_INSECURE_SKIP_TLS_VERIFY")) || undefined,
      context: read("K8S_CURRENT_CONTEXT"),
      // As in Calico, a QPS or burst of 0 selects the default.
      qps: parseNumber("K8S_CLIENT_QPS", read("K8S_CLIENT_QPS")) || undefined,
      burst: parseNumber("K8S_CLIENT_BURST", read("K8S_CLIENT_BURST")) || undefined,
      apiGroup: parseApiGroup(env["CALICO_API_GROUP"]),
      ignoreEarlyAddresses: isTrue(env["BULRUSH_IGNORE_EARLY_ADDRESSES"]) || undefined,
      interfacePrefix: env["FELIX_INTERFACEPREFIX"] || undefined,
    }),
  };
}

function badConfig(message: string): DatastoreError {
  return new DatastoreError(message, { code: "DATASTORE_BAD_CONFIG" });
}

function validateUrl(name: string, text: string | undefined): string | undefined {
  if (text === undefined || URL.canParse(text)) return text;
  throw badConfig(`${name} is "${text}", expected a URL`);
}

function parseNumber(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (Number.isFinite(value) && value >= 0) return value;
  throw badConfig(`${name} is "${text}", expected a non-negative number`);
}

function parseApiGroup(text: string | undefined): CalicoGroupVersion | undefined {
  switch (text || undefined) {
    case undefined:
      return undefined;
    case "crd.projectcalico.org/v1":
      return "crd.projectcalico.org/v1";
    case "projectcalico.org/v3":
      return "projectcalico.org/v3";
    default:
      throw badConfig(`CALICO_API_GROUP is "${text}", expected "crd.projectcalico.org/v1" or "projectcalico.org/v3"`);
  }
}

function isTrue(text: string | undefined): boolean {
  return /^(?:1|true|yes|y|t)$/i.test(text ?? "");
}

/** Returns a copy of the object without its undefined properties. */
function omitUndefined<T extends object>(fields: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };
}
