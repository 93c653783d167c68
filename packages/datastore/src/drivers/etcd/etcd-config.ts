import { badConfig, type Env, isTrue, omitUndefined, readVariable } from "../../api/environment.ts";
import { type EtcdEndpoint, parseEndpoint } from "./client/endpoint.ts";

/** Connection settings for etcd. {@link validateEtcdConfig} rejects invalid combinations. */
export interface EtcdDatastoreConfig {
  readonly type: "etcdv3";
  /** Endpoints as `http[s]://HOST:PORT`. The scheme defaults to https if certificates are configured. */
  readonly endpoints?: readonly string[];
  /** A domain whose `_etcd-client-ssl._tcp` and `_etcd-client._tcp` SRV records list the endpoints. */
  readonly discoverySrv?: string;
  /** The client authenticates only if both `username` and `password` are set. */
  readonly username?: string;
  readonly password?: string;
  /** Paths of the PEM files, which are reloaded for each new connection. */
  readonly keyFile?: string;
  readonly certFile?: string;
  readonly caFile?: string;
  /** Inline PEM data, as an alternative to the PEM files. */
  readonly keyPem?: string;
  readonly certPem?: string;
  readonly caPem?: string;
  /** Whether tunnel addresses and IPAM blocks derive from node pod CIDRs. Defaults to false. */
  readonly usePodCIDR?: boolean;
  /** Idle time before a watch sends a progress request. The default and maximum is 24,000 ms. */
  readonly watchIdleMs?: number;
  /** Time to wait for a watch's create or progress response before reconnecting. Defaults to 10,000 ms. */
  readonly watchResponseTimeoutMs?: number;
  /** Maximum items per list page. Defaults to 500. */
  readonly pageItems?: number;
  /** Receives all members before each connection, which waits for the result. */
  readonly onServers?: (servers: readonly EtcdEndpoint[]) => Promise<void>;
}

/**
 * Reads the etcd configuration from the ETCD_* variables. A variable with the `CALICO_` prefix takes precedence.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG, naming the variables.
 */
export function etcdConfigFromEnvironment(env: Env): EtcdDatastoreConfig {
  const endpoints = (readVariable(env, "ETCD_ENDPOINTS") ?? "")
    .split(",")
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== "");
  const fields = {
    endpoints: endpoints.length > 0 ? endpoints : undefined,
    discoverySrv: readVariable(env, "ETCD_DISCOVERY_SRV"),
    username: readVariable(env, "ETCD_USERNAME"),
    password: readVariable(env, "ETCD_PASSWORD"),
    keyFile: readVariable(env, "ETCD_KEY_FILE"),
    certFile: readVariable(env, "ETCD_CERT_FILE"),
    caFile: readVariable(env, "ETCD_CA_CERT_FILE"),
  };
  return validateEtcdConfig({
    type: "etcdv3",
    usePodCIDR: isTrue(readVariable(env, "USE_POD_CIDR")),
    ...omitUndefined(fields),
  });
}

/**
 * Validates the etcd configuration and returns it unchanged.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG if settings are missing, invalid or conflicting.
 */
export function validateEtcdConfig(config: EtcdDatastoreConfig): EtcdDatastoreConfig {
  const { endpoints = [], discoverySrv, keyFile, certFile, caFile, keyPem, certPem, caPem } = config;
  if (endpoints.length > 0 && discoverySrv !== undefined)
    throw badConfig("ETCD_ENDPOINTS and ETCD_DISCOVERY_SRV are both set; set only one of them");
  if (endpoints.length === 0 && discoverySrv === undefined)
    throw badConfig("Neither ETCD_ENDPOINTS nor ETCD_DISCOVERY_SRV is set");
  const hasFiles = keyFile !== undefined || certFile !== undefined || caFile !== undefined;
  const hasInlinePem = keyPem !== undefined || certPem !== undefined || caPem !== undefined;
  if (hasFiles && hasInlinePem)
    throw badConfig(
      "etcd certificates are set both inline (etcdKey, etcdCert, etcdCACert) and as files; use only one form",
    );
  if (hasInlinePem && (keyPem === undefined || certPem === undefined))
    throw badConfig("etcdKey and etcdCert are both required when any of etcdKey, etcdCert or etcdCACert is set");
  if ((keyFile === undefined) !== (certFile === undefined))
    throw badConfig("ETCD_KEY_FILE and ETCD_CERT_FILE must be set together");
  for (const text of endpoints) {
    if (parseEndpoint(text, hasFiles || hasInlinePem) === undefined)
      throw badConfig(`ETCD_ENDPOINTS contains "${text}", expected http://HOST:PORT or https://HOST:PORT`);
  }
  return config;
}

/** Returns the ports of the endpoints. Members that DNS lists are assumed to have etcd's standard port. */
export function etcdPorts({ endpoints }: EtcdDatastoreConfig): number[] {
  return endpoints?.flatMap((text) => parseEndpoint(text, false)?.port ?? []) ?? [2379];
}
