/** Tells a host outside Kubernetes from a node, wherever its policy comes from, and gives it its own defaults. */
import { globSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readOrEmpty } from "@bulrush/base/files";
import { type FelixConfig, type LoadedConfig, STANDALONE_FAILSAFE_PORTS } from "@bulrush/config";
import { type DatastoreConfig, etcdPorts } from "@bulrush/datastore";
import { parseServerAddresses } from "@bulrush/sync-client";
import { UPLOAD_PORT } from "../flows/manager-client.ts";
import { datastoreOf } from "../source/datastore-writer.ts";

type Env = Readonly<Record<string, string | undefined>>;

const SSHD_CONFIG = "/etc/ssh/sshd_config";
/** Number of sshd configuration files that are read. Further included files are ignored. */
const MAX_SSHD_FILES = 100;
/** The variables that show a cluster if no other datastore is configured. */
const CLUSTER_VARIABLES = /^(CALICO_)?(KUBECONFIG|K8S_API_ENDPOINT)$|^BULRUSH_DATASTORE_CONFIG$/;

/** Returns the defaults that differ on a standalone host, by setting name. Returns none for a Kubernetes node. */
export function standaloneDefaults({ origins, values }: LoadedConfig<FelixConfig>, env: Env): Record<string, string> {
  const datastore = validDatastore(values, env);
  const isStandalone = origins.has("Standalone") ? values.Standalone : !isKubernetesNode(values, datastore, env);
  if (!isStandalone) return {};
  return {
    Standalone: "true",
    ...(datastore !== undefined && datastore.type !== "kubernetes" && { DatastoreType: datastore.type }),
    FailsafeInboundHostPorts: withTcpPorts(STANDALONE_FAILSAFE_PORTS.inbound, sshPorts()),
    FailsafeOutboundHostPorts: withTcpPorts(STANDALONE_FAILSAFE_PORTS.outbound, serverPorts(values, datastore)),
  };
}

/** An agent on Typha runs without a valid datastore, so a mistake there must not make its host a node. */
function validDatastore(config: FelixConfig, env: Env): DatastoreConfig | undefined {
  try {
    return datastoreOf(config, env);
  } catch {
    return undefined;
  }
}

function isKubernetesNode(config: FelixConfig, datastore: DatastoreConfig | undefined, env: Env): boolean {
  const type = config.DatastoreType || env["CALICO_DATASTORE_TYPE"] || env["DATASTORE_TYPE"];
  if (config.TyphaK8sServiceName !== "" || type === "kubernetes") return true;
  if (datastore?.type === "file") return false;
  if (env["KUBERNETES_SERVICE_HOST"]) return true;
  if (type || datastore?.type === "etcdv3") return false;
  // Kubernetes is the default datastore, so beside Typha it takes a setting to show that there is a cluster.
  const isNamed = Object.entries(env).some(([name, value]) => CLUSTER_VARIABLES.test(name) && Boolean(value));
  return isNamed || config.TyphaAddr === "";
}

/** Returns the ports of the fleet's servers. A policy that closed them could not be corrected, nor its denials seen. */
function serverPorts({ ManagerAddr, TyphaAddr }: FelixConfig, datastore: DatastoreConfig | undefined): number[] {
  const source = [...portsOf(TyphaAddr), ...(datastore?.type === "etcdv3" ? etcdPorts(datastore) : [])];
  if (source.length === 0) return [];
  const isManagerBesideTypha = ManagerAddr === "" && TyphaAddr !== "";
  return [...source, ...(isManagerBesideTypha ? [UPLOAD_PORT] : portsOf(ManagerAddr))];
}

function portsOf(addresses: string): number[] {
  try {
    return parseServerAddresses(addresses).map(({ port }) => port);
  } catch {
    // The setting is empty, or its client reports it.
    return [];
  }
}

function withTcpPorts(list: string, ports: readonly number[]): string {
  const entries = new Set([...list.split(","), ...ports.map((port) => `tcp:${port}`)]);
  return [...entries].join();
}

/** Returns the ports of the Port and ListenAddress lines in an sshd_config(5) file and the files that it includes. */
export function sshPorts(configFile: string = SSHD_CONFIG): number[] {
  const ports: number[] = [];
  // The iterator also visits the files that are added while it runs.
  const files = new Set([configFile]);
  for (const file of files.values().take(MAX_SSHD_FILES))
    for (const line of readOrEmpty(file).split("\n")) {
      const [keyword = "", ...values] = line
        .replaceAll(/#.*|"/g, "")
        .trim()
        .split(/[\s=]+/);
      const name = keyword.toLowerCase();
      if (name === "port") ports.push(Number(values[0]));
      else if (name === "listenaddress") ports.push(Number(/^(?:\[.*\]|[^:]*):(\d+)$/.exec(values[0] ?? "")?.[1]));
      else if (name === "include")
        for (const included of globSync(values.map((pattern) => resolve(dirname(configFile), pattern))))
          files.add(included);
    }
  return ports.filter((port) => Number.isInteger(port) && port > 0 && port <= 65_535);
}
