import { hasCode } from "@bulrush/base";
import { freeNode } from "@bulrush/datastore";
import { KubeError, type KubeFetch } from "@bulrush/kube";
import type { V1DaemonSet, V1Node, V1PodList, V1ServiceAccount } from "@kubernetes/client-node";

/** A request about a tainted Node fails if the API server is silent for this long. */
const TIMEOUT_MS = 10_000;
/**
 * The chart labels Typha's ServiceAccount while Typha should add the taint. Helm updates ServiceAccounts before roles,
 * Services and workloads, so Typha still runs, with its rights, when an upgrade or a rollback removes the label.
 */
const SWITCH = { account: "bulrush-typha", label: "bulrush.io/startup-taint" } as const;

/** The API requests that Typha makes for the startup taint. Every method rejects if a request fails. */
export interface TaintCluster {
  /** Returns false once the release has turned the taint off, or if Typha lacks the role with which it frees Nodes. */
  isTurnedOn(): Promise<boolean>;
  daemonSet(name: string): Promise<V1DaemonSet | undefined>;
  node(name: string): Promise<V1Node | undefined>;
  /** Returns whether a pod of the DaemonSet is bound to the node, and has not ended. */
  hasPod(daemonSet: V1DaemonSet, node: string): Promise<boolean>;
  /** Removes the taint that Typha added, and returns whether the Node had it. */
  free(node: string): Promise<boolean>;
}

/** Needs the ClusterRole bulrush-free-nodes, and `list` on pods. `signal` aborts the requests. */
export function taintCluster(fetch: KubeFetch, namespace: string, signal: AbortSignal): TaintCluster {
  const send: KubeFetch = (request) => fetch({ ...request, signal, timeoutMs: TIMEOUT_MS });

  async function get<T>(object: string, path: string): Promise<T | undefined> {
    try {
      return (await send({ op: `Get ${object}`, path })) as T;
    } catch (error) {
      if (hasCode(error, "KUBE_NOT_FOUND")) return undefined;
      throw error;
    }
  }

  return {
    async isTurnedOn() {
      const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${SWITCH.account}`;
      try {
        const account = await get<V1ServiceAccount>(`ServiceAccount ${SWITCH.account}`, path);
        // A Typha that runs under another account has no switch, so the webhook's registration alone decides.
        return account === undefined || account.metadata?.labels?.[SWITCH.label] !== undefined;
      } catch (error) {
        if (error instanceof KubeError && error.data["status"] === 403) return false;
        throw error;
      }
    },
    daemonSet: (name) => get(`DaemonSet ${name}`, `/apis/apps/v1/namespaces/${namespace}/daemonsets/${name}`),
    node: (name) => get(`Node ${name}`, `/api/v1/nodes/${encodeURIComponent(name)}`),
    async hasPod({ spec }, node) {
      const labels = Object.entries(spec?.selector.matchLabels ?? {});
      const labelSelector = labels.map(([key, value]) => `${key}=${value}`).join(",");
      // The API server's cache has an index by node, whereas etcd would read every pod of the namespace.
      const query = { labelSelector, fieldSelector: `spec.nodeName=${node}`, resourceVersion: "0" };
      const path = `/api/v1/namespaces/${namespace}/pods`;
      const { items } = (await send({ op: `List the agent pods of node ${node}`, path, query })) as V1PodList;
      return items.some(({ metadata, status }) => !metadata?.deletionTimestamp && status?.phase !== "Failed");
    },
    free: (node) => freeNode(send, node),
  };
}
