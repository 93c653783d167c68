import type { Clock } from "@bulrush/base";
import { KubeError, openTransport } from "@bulrush/kube";
import { EARLY_ADDRESSES_ANNOTATION, isObject, MIRROR_ANNOTATION } from "@bulrush/model";
import { DatastoreError } from "../../api/errors.ts";
import { throwAsDatastoreError, toDatastoreError } from "./errors.ts";
import type { KubernetesDatastoreConfig } from "./kubernetes-config.ts";

/** A starved agent needs many seconds for a burst of TLS handshakes, which a retry would only repeat. */
const TIMEOUT_MS = 30_000;
const HEADERS = {
  "content-type": "application/merge-patch+json",
  // Omits the spec and the status from the response.
  accept: "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1, application/json",
};

/** Publishes the addresses of the pods on this node. Needs `patch` on pods/status. */
export interface PodAddressWriter {
  /**
   * Sets {@link EARLY_ADDRESSES_ANNOTATION} to `addresses` (at most two, without prefix lengths), or removes it if the
   * list is empty. Sends one request at once: the caller limits the rate and orders the writes to one pod.
   *
   * @param pod `uid` is the UID that the container runtime knows. A pod with another UID is not written, unless `uid`
   * is "".
   * @returns The pod's resource version after the write.
   * @throws DatastoreError DATASTORE_UNAUTHORIZED if RBAC or an admission policy forbids the write, or
   * DATASTORE_NOT_FOUND if there is no such pod with that UID. A static pod's mirror pod may still appear later. Any
   * other code is worth a retry. Rejects with the signal's reason if `signal` aborts.
   */
  write(
    pod: { namespace: string; name: string; uid: string; isStatic: boolean },
    addresses: readonly string[],
    signal?: AbortSignal,
  ): Promise<string>;
  /**
   * Asks the API server whether this account may patch the status of pods, whatever admission says about one of them.
   *
   * @throws DatastoreError if the request fails.
   */
  isPermitted(): Promise<boolean>;
  /** Closes the connections, which fails the writes in progress. */
  close(): void;
}

/**
 * Creates a writer without sending a request. The writer keeps its connections open and follows token rotation.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG if no API server is configured.
 */
export async function openPodAddressWriter(
  datastore: KubernetesDatastoreConfig,
  clock: Clock,
): Promise<PodAddressWriter> {
  const transport = await openTransport(datastore, clock).catch(throwAsDatastoreError);
  return {
    async write({ namespace, name, uid, isStatic }, addresses, signal) {
      const annotations = {
        [EARLY_ADDRESSES_ANNOTATION]: addresses.length > 0 ? addresses.join(",") : null,
        ...(uid !== "" && isStatic && { [MIRROR_ANNOTATION]: uid }),
      };
      try {
        const pod = await transport.fetch({
          op: `Publish the addresses of pod ${namespace}/${name}`,
          method: "PATCH",
          path: `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}/status`,
          headers: HEADERS,
          body: JSON.stringify({ metadata: { annotations, ...(uid !== "" && !isStatic && { uid }) } }),
          signal,
          timeoutMs: TIMEOUT_MS,
          // A starting pod's traffic waits for this request.
          skipRateLimit: true,
        });
        const metadata = isObject(pod) ? pod["metadata"] : undefined;
        return isObject(metadata) ? String(metadata["resourceVersion"]) : "";
      } catch (error) {
        throw toWriteError(error);
      }
    },
    async isPermitted() {
      const resourceAttributes = { verb: "patch", resource: "pods", subresource: "status" };
      const request = transport.fetch({
        op: "Check the permission to publish pod addresses",
        method: "POST",
        path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
        body: JSON.stringify({ spec: { resourceAttributes } }),
        timeoutMs: TIMEOUT_MS,
        skipRateLimit: true,
      });
      const review = await request.catch(throwAsDatastoreError);
      const status = isObject(review) ? review["status"] : undefined;
      return isObject(status) && status["allowed"] === true;
    },
    close: () => transport.close(),
  };
}

function toWriteError(error: unknown): unknown {
  if (!(error instanceof KubeError)) return error;
  const { code, message, detail, op, data } = error;
  // Both preconditions are immutable fields, so the API server reports a mismatch as a validation error.
  if (code === "KUBE_INVALID" && (detail.includes("metadata.uid") || detail.includes(MIRROR_ANNOTATION)))
    return new DatastoreError(`${op} failed: the pod has another UID`, { code: "DATASTORE_NOT_FOUND", op, data });
  // An expired or unreadable token does not mean that the permission is missing.
  if (code === "KUBE_UNAUTHORIZED" && data?.["status"] !== 403)
    return new DatastoreError(message, { code: "DATASTORE_FAILED", op, data });
  return toDatastoreError(error);
}
