import { must } from "@bulrush/base";
import { KubeError, type KubeFetch } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { Placement } from "./placement.ts";

/** A request to read or scale the Deployment fails if the API server is silent for this long. */
const TIMEOUT_MS = 30_000;
const NODES_PER_PAGE = 50;

/** The scale subresource of a Deployment. */
export interface Scale {
  readonly replicas: number;
  /** Changes with the Deployment, including its status. */
  readonly resourceVersion: string;
  /** The label selector of the pods. */
  readonly selector: string;
}

/** The Deployment that Typha scales. Every method rejects if a request fails. */
export interface ScaleTarget {
  read(): Promise<Scale>;
  /** Counts the replicas that fit in the cluster, and may stop counting at `enough`. */
  place(scale: Scale, enough: number): Promise<Pick<Placement, "scheduled" | "capacity">>;
  /** Returns false, and changes nothing, if the Deployment has changed since `scale` was read. */
  write(scale: Scale, replicas: number): Promise<boolean>;
}

/** Needs `get` and `update` on the Deployment's scale, and `list` on pods and Nodes. */
export function deploymentTarget(fetch: KubeFetch, namespace: string, name: string, signal: AbortSignal): ScaleTarget {
  const options = { op: `Scale Deployment ${namespace}/${name}`, signal, timeoutMs: TIMEOUT_MS };
  return {
    async read() {
      const apps = await typedApi(fetch, "AppsV1Api", options);
      const { metadata, spec, status } = await apps.readNamespacedDeploymentScale({ namespace, name });
      return {
        replicas: spec?.replicas ?? 0,
        resourceVersion: must(metadata?.resourceVersion, "the scale's resourceVersion"),
        selector: must(status?.selector, "the scale's selector"),
      };
    },
    async place({ selector, replicas }, enough) {
      const core = await typedApi(fetch, "CoreV1Api", options);
      const pods = await core.listNamespacedPod({ namespace, labelSelector: selector });
      const placement = new Placement(pods.items);
      // The syncer keeps no taints, and a second watch would decode every kubelet report again. A Deployment whose
      // replicas all have a node needs no page, and most others need one.
      const request = { labelSelector: placement.nodeSelector, limit: NODES_PER_PAGE };
      let token: string | undefined;
      while (placement.capacity < enough) {
        const page = await core.listNode({ ...request, ...(token && { _continue: token }) });
        for (const node of page.items) placement.add(node);
        token = page.metadata?._continue;
        if (!token) break;
      }
      if (!placement.isRolloutUnschedulable) return placement;
      // A rollout keeps one replica fewer than the scale, so following the count down would stop every old replica.
      return { scheduled: placement.scheduled, capacity: Math.max(placement.capacity, replicas) };
    },
    async write({ resourceVersion }, replicas) {
      const apps = await typedApi(fetch, "AppsV1Api", options);
      const body = { metadata: { namespace, name, resourceVersion }, spec: { replicas } };
      try {
        await apps.replaceNamespacedDeploymentScale({ namespace, name, body, fieldManager: "bulrush-typha" });
        return true;
      } catch (error) {
        if (error instanceof KubeError && error.data["status"] === 409) return false;
        throw error;
      }
    },
  };
}
