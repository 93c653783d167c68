/** Tells a policy's owner about a revert, which may have undone a later write of theirs. */
import { resourceIdOf, type SpecRollback } from "@bulrush/convert";
import { translateUid } from "@bulrush/datastore/manifests";
import type { KubeFetch } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { CALICO_CRD_V1, CALICO_V3, formatTimestamp, objectName, type Resource } from "@bulrush/model";
import type { CoreV1Event } from "@kubernetes/client-node";
import { V1MicroTime } from "@kubernetes/client-node/dist/types.js";
import { eventNamespace } from "../policy-status/status-targets.ts";

const COMPONENT = "bulrush-manager";
/** Creating the Event fails if the API server is silent for this long. */
const TIMEOUT_MS = 5000;

interface Revert {
  readonly policy: Resource;
  readonly rollback: SpecRollback;
  /** The API version in which Calico's resources are stored. */
  readonly calicoVersion: string;
  readonly nowMs: number;
}

/** Creates the Event `Reverted`. Rejects with a KubeError. */
export async function writeRevertEvent(fetch: KubeFetch, revert: Revert, signal: AbortSignal): Promise<void> {
  const { policy, rollback, calicoVersion, nowMs } = revert;
  const { name, namespace = "", uid = "" } = policy.metadata;
  const apiVersion = policy.apiVersion === CALICO_V3 ? calicoVersion : policy.apiVersion;
  const storedUid = apiVersion === CALICO_CRD_V1 ? translateUid(uid) : uid;
  const outcome = rollback.previous ? "Restored the previous spec" : "Deleted the new policy";
  const body: CoreV1Event = {
    metadata: { generateName: "bulrush.reverted-" },
    involvedObject: { apiVersion, kind: policy.kind, namespace, name, uid: storedUid },
    type: "Warning",
    reason: "Reverted",
    message: `${outcome}, because the change was not confirmed by its deadline ${formatTimestamp(rollback.deadlineMs)}`,
    action: "Revert",
    eventTime: new V1MicroTime(nowMs),
    lastTimestamp: new Date(nowMs),
    reportingComponent: COMPONENT,
    reportingInstance: COMPONENT,
  };
  const op = `Record the revert of ${objectName(resourceIdOf(policy))}`;
  const api = await typedApi(fetch, "CoreV1Api", { op, signal, timeoutMs: TIMEOUT_MS });
  await api.createNamespacedEvent({ namespace: eventNamespace(namespace), body });
}
