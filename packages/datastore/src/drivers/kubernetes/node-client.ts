import type { Clock } from "@bulrush/base";
import { type KubeFetch, openTransport } from "@bulrush/kube";
import { DatastoreError } from "../../api/errors.ts";
import { throwAsDatastoreError } from "./errors.ts";
import type { KubernetesDatastoreConfig } from "./kubernetes-config.ts";

/** A request fails if the API server is silent for this long. */
const TIMEOUT_MS = 15_000;

export interface NodeTarget {
  readonly datastore: KubernetesDatastoreConfig | { readonly type: "file" | "etcdv3" };
  readonly node: string;
  readonly clock: Clock;
  /** Aborts the API requests that read and patch the Node. */
  readonly signal?: AbortSignal;
}

interface NodeClient extends Disposable {
  /** The Node's URL path. */
  readonly path: string;
  /** Rejects with a DatastoreError. */
  readonly send: KubeFetch;
}

/**
 * Opens a connection for an agent's requests about its own Node.
 *
 * @param feature Starts the error message for another datastore, such as "Pod networking".
 * @throws DatastoreError if the datastore is not Kubernetes, or its settings are unusable.
 */
export async function openNodeClient(target: NodeTarget, feature: string): Promise<NodeClient> {
  const { clock, datastore, node, signal } = target;
  if (datastore.type !== "kubernetes")
    throw new DatastoreError(`${feature} needs the Kubernetes datastore, not ${datastore.type}`, {
      code: "DATASTORE_BAD_CONFIG",
    });
  // Use Bulrush's own HTTP transport, because loading @kubernetes/client-node would cost memory in every agent.
  const transport = await openTransport(datastore, clock).catch(throwAsDatastoreError);
  return {
    path: `/api/v1/nodes/${encodeURIComponent(node)}`,
    send: (request) => transport.fetch({ ...request, signal, timeoutMs: TIMEOUT_MS }).catch(throwAsDatastoreError),
    [Symbol.dispose]: () => transport.close(),
  };
}
