import { delimiter } from "node:path";
import type { ConversionOptions } from "@bulrush/convert";
import type { KubeSettings } from "@bulrush/kube";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { badConfig, type Env, isTrue, omitUndefined, readVariable } from "../../api/environment.ts";

/** The API groups in which Calico's CRDs can be served. */
export type CalicoGroupVersion = "crd.projectcalico.org/v1" | "projectcalico.org/v3";

/** Connection and list/watch settings for the Kubernetes datastore. */
export interface KubernetesDatastoreConfig extends KubeSettings, ConversionOptions {
  readonly type: "kubernetes";
  /** The API group of Calico's CRDs. By default, it is detected through API discovery. */
  readonly apiGroup?: CalicoGroupVersion;
  /** Idle time after which a watch is restarted. Defaults to 90,000 ms. */
  readonly watchIdleTimeoutMs?: number;
}

/**
 * Reads the Kubernetes configuration from K8S_* and KUBECONFIG. A variable with the `CALICO_` prefix takes precedence.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG, naming the variable.
 */
export function kubernetesConfigFromEnvironment(env: Env): KubernetesDatastoreConfig {
  const kubeconfig = readVariable(env, "KUBECONFIG")
    ?.split(delimiter)
    .filter((path) => path !== "");
  const host = env["KUBERNETES_SERVICE_HOST"] || undefined;
  const inCluster = host === undefined ? undefined : { host, port: env["KUBERNETES_SERVICE_PORT"] || "443" };
  const server = validateUrl("K8S_API_ENDPOINT", readVariable(env, "K8S_API_ENDPOINT"));
  return {
    type: "kubernetes",
    usePodCIDR: isTrue(readVariable(env, "USE_POD_CIDR")),
    ...omitUndefined({
      kubeconfig: kubeconfig !== undefined && kubeconfig.length > 0 ? kubeconfig : undefined,
      home: env["HOME"] || env["USERPROFILE"] || undefined,
      inCluster,
      server,
      keyFile: readVariable(env, "K8S_KEY_FILE"),
      certFile: readVariable(env, "K8S_CERT_FILE"),
      caFile: readVariable(env, "K8S_CA_FILE"),
      insecureSkipTlsVerify: isTrue(readVariable(env, "K8S_INSECURE_SKIP_TLS_VERIFY")) || undefined,
      context: readVariable(env, "K8S_CURRENT_CONTEXT"),
      // As in Calico, a QPS or burst of 0 selects the default.
      qps: parseNumber("K8S_CLIENT_QPS", readVariable(env, "K8S_CLIENT_QPS")) || undefined,
      burst: parseNumber("K8S_CLIENT_BURST", readVariable(env, "K8S_CLIENT_BURST")) || undefined,
      apiGroup: parseApiGroup(env["CALICO_API_GROUP"]),
      ignoreEarlyAddresses: isTrue(env["BULRUSH_IGNORE_EARLY_ADDRESSES"]) || undefined,
      interfacePrefix: env["FELIX_INTERFACEPREFIX"] || undefined,
    }),
  };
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
  if (text === CALICO_CRD_V1 || text === CALICO_V3) return text;
  if (text) throw badConfig(`CALICO_API_GROUP is "${text}", expected "${CALICO_CRD_V1}" or "${CALICO_V3}"`);
  return undefined;
}
