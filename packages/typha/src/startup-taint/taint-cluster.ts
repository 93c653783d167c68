import { hasCode } from "@bulrush/base";
import { freeNode } from "@bulrush/datastore";
import type { KubeFetch } from "@bulrush/kube";
import type { V1DaemonSet, V1Node, V1PodList } from "@kubernetes/client-node";

/** The API requests that Typha makes for the startup taint. Every method rejects if a request fails. */
export interface TaintCluster {
  daemonSet(name: string): Promise<V1DaemonSet | undefined>;
  node(name: string): Promise<V1Node | undefined>;
  /** Returns whether a pod of the DaemonSet is bound to the node, and has not ended. */
  hasPod(daemonSet: V1DaemonSet, node: string): Promise<boolean>;
  /** Removes the taint that Typha added, and returns whether the Node had it. */
  free(node: string): Promise<boolean>;
}

/** Needs the ClusterRole bulrush-free-nodes, and `list` on pods. */
export function taintCluster(send: KubeFetch, namespace: string): TaintCluster {
  async function get<T>(object: string, path: string): Promise<T | undefined> {
    try {
      return (await send({ op: `Get ${object}`, path })) as T;
    } catch (error) {
      if (hasCode(error, "KUBE_NOT_FOUND")) return undefined;
      throw error;
    }
  }

  return {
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
