import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { convertResources, resourceIdOf } from "@bulrush/convert";
import { applyResource, CLUSTER_INFORMATION_ID } from "@bulrush/datastore";
import { CALICO_V3, type Resource, type Update } from "@bulrush/model";
import { FaultProxy, tempDirectory, waitFor } from "@bulrush/testkit";
import { ApiProxy } from "../../harness/kube/api-proxy.ts";
import type { Daemon } from "../../harness/kube/daemon.ts";
import { EtcdProxy } from "../../harness/kube/etcd-proxy.ts";
import type { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { ADMIN_TOKEN, writeKubeconfig } from "../../harness/kube/kube-files.ts";
import { ShippedRole } from "../../harness/kube/shipped-role.ts";
import { withBuiltIn } from "../../harness/lab/built-in.ts";
import { EtcdStore, toEtcdResource } from "../../harness/lab/etcd-store.ts";
import { KubernetesStore, putObject, removeObject, toKubeObject } from "../../harness/lab/kubernetes-store.ts";
import type { LabStore } from "../../harness/lab/store.ts";
import type { Env } from "../../harness/program.ts";

/** The address at which the nodes reach the datastore. The API server's certificate names it. */
export const DATASTORE_ADDRESS = "10.96.0.1";
/** Every link closes connections that are idle for this long. */
export const IDLE_TIMEOUT_MS = 35_000;
const LOAD_BALANCER = { listenHost: DATASTORE_ADDRESS, idleTimeoutMs: IDLE_TIMEOUT_MS };
const TYPHA_TOKEN = "typha-token";

/** One process's own path to the datastore: `client -> tcp -> proxy -> datastore`. */
export interface DatastoreLink {
  readonly env: Env;
  readonly tcp: FaultProxy;
  readonly proxy: ApiProxy | EtcdProxy;
}

/** The operations on Kubernetes or etcd that the faults use. */
export interface Datastore {
  readonly name: "kubernetes" | "etcd";
  readonly store: LabStore;
  readonly etcd: EtcdServer;
  /** The server that clients connect to. */
  readonly server: Daemon;
  /** Parts of the paths or keys that are watched for the kinds of the workload. */
  readonly watches: Readonly<Record<"policies" | "pods" | "sets", string>>;
  link(client: "typha" | "agent"): Promise<DatastoreLink>;
  put(resource: Resource): Promise<unknown>;
  delete(resource: Resource): Promise<unknown>;
  /** Prepares an empty datastore. */
  initialize(): Promise<void>;
  /** Returns the KVs that Typha should serve, if the scenario has written `resources`. */
  expected(resources: readonly Resource[]): Promise<readonly Update[]>;
  /** Takes the given resources out of Typha's role, and puts all others back. Only on Kubernetes. */
  revoke?(...plurals: string[]): Promise<void>;
}

export async function openKubernetes(): Promise<Datastore> {
  // Unlike a ServiceAccount's token, a static token with its name stays valid when the cluster is rebuilt.
  const tokens = join(tempDirectory(), "tokens.csv");
  const typhaUser = "system:serviceaccount:default:bulrush-typha";
  writeFileSync(tokens, `${ADMIN_TOKEN},admin,admin,"system:masters"\n${TYPHA_TOKEN},${typhaUser},typha\n`);
  // Compaction expires the watches and lists of only those resources that have no watch cache.
  const uncached = ["namespaces", "globalnetworksets.projectcalico.org"];
  const store = await KubernetesStore.start({ uncached, extraArgs: [`--token-auth-file=${tokens}`] });
  const { admin, apiserver, etcd, files, url } = store.server;
  let role = await ShippedRole.install(admin);
  return {
    name: "kubernetes",
    store,
    etcd,
    server: apiserver,
    watches: { policies: "networking.k8s.io/v1/networkpolicies", pods: "/pods", sets: "/globalnetworksets" },
    async link(client) {
      const proxy = await ApiProxy.start({ url, files, maxPage: 4 });
      const tcp = await FaultProxy.start(proxy.port, LOAD_BALANCER);
      const kubeconfig = join(tempDirectory(), "kubeconfig");
      const token = client === "typha" ? TYPHA_TOKEN : ADMIN_TOKEN;
      writeKubeconfig(kubeconfig, `https://${DATASTORE_ADDRESS}:${tcp.port}`, files.caPem, token);
      return { tcp, proxy, env: { DATASTORE_TYPE: "kubernetes", KUBECONFIG: kubeconfig, CALICO_API_GROUP: CALICO_V3 } };
    },
    put: (resource) => putObject(admin, toKubeObject(resource)),
    delete: (resource) => removeObject(admin, toKubeObject(resource)),
    async initialize() {
      await store.initialize();
      await store.sync([]);
      role = await ShippedRole.install(admin);
    },
    expected: async () => convertResources(await store.list()).updates,
    revoke: (...plurals) => role.without(...plurals),
  };
}

export async function openEtcd(): Promise<Datastore> {
  const store = await EtcdStore.start();
  const { server: etcd, writer } = store;
  const stored = (resource: Resource): Resource => toEtcdResource(resource, []) ?? resource;
  const signal = (): AbortSignal => AbortSignal.timeout(10_000);
  return {
    name: "etcd",
    store,
    etcd,
    server: etcd.daemon,
    watches: { policies: "/networkpolicies/", pods: "/workloadendpoints/", sets: "/globalnetworksets/" },
    async link() {
      const proxy = await EtcdProxy.start(etcd.endpoint);
      const tcp = await FaultProxy.start(proxy.port, LOAD_BALANCER);
      return { tcp, proxy, env: { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: tcp.url } };
    },
    put: (resource) => applyResource(writer, stored(resource), signal()),
    async delete(resource) {
      const id = resourceIdOf(stored(resource));
      if ((await writer.get(id, signal())) !== undefined) await writer.delete(id, undefined, signal());
    },
    async initialize() {
      const keys = (): Promise<string> => etcd.ctl("get", "--prefix", "--keys-only", "/");
      await waitFor("Typha initializes the datastore", async () => (await keys()).includes("clusterinformations"));
    },
    async expected(resources) {
      const { resource } = must(await writer.get(CLUSTER_INFORMATION_ID, signal()), "the ClusterInformation");
      return convertResources(withBuiltIn([...resources, resource]).map(stored)).updates;
    },
  };
}
