import { type Env, readVariable } from "../../api/environment.ts";

/** The etcd settings in Felix's or Typha's configuration, such as FELIX_ETCDADDR. An empty string means unset. */
export interface EtcdSettings {
  readonly DatastoreType: string | undefined;
  readonly EtcdEndpoints: readonly string[];
  /** The fallback etcd address as HOST:PORT, used with `EtcdScheme` if no endpoints or SRV domain are configured. */
  readonly EtcdAddr: string;
  readonly EtcdScheme: string;
  /** Paths of the PEM files for TLS. */
  readonly EtcdKeyFile: string;
  readonly EtcdCertFile: string;
  readonly EtcdCaFile: string;
}

/** Returns a copy of `env` with the settings as CALICO_ETCD_* variables, which override the ETCD_* variables. */
export function withEtcdSettings(env: Env, settings: EtcdSettings): Env {
  const read = (name: string): string => readVariable(env, name) ?? "";
  const endpoints = [...settings.EtcdEndpoints];
  const type = settings.DatastoreType || read("DATASTORE_TYPE");
  if (endpoints.length === 0 && type === "etcdv3" && read("ETCD_ENDPOINTS") === "" && read("ETCD_DISCOVERY_SRV") === "")
    endpoints.push(`${settings.EtcdScheme || "http"}://${settings.EtcdAddr}`);
  return {
    ...env,
    ...(endpoints.length > 0 && { CALICO_ETCD_ENDPOINTS: endpoints.join(",") }),
    ...(settings.EtcdKeyFile !== "" && { CALICO_ETCD_KEY_FILE: settings.EtcdKeyFile }),
    ...(settings.EtcdCertFile !== "" && { CALICO_ETCD_CERT_FILE: settings.EtcdCertFile }),
    ...(settings.EtcdCaFile !== "" && { CALICO_ETCD_CA_CERT_FILE: settings.EtcdCaFile }),
  };
}
