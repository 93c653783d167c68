/** Policy kinds have no common place for a status. This module writes it to a condition, an annotation or an Event. */
import { hash } from "node:crypto";
import type { Collection, KubeFetch, KubeRequest } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { formatTimestamp, KIND_BY_KEY, objectName, STATUS_ANNOTATION, STATUS_CONDITION } from "@bulrush/model";
import type { PolicyStatus } from "@bulrush/fleet";
import type { CoreV1Event, V1Condition } from "@kubernetes/client-node";
import { V1MicroTime } from "@kubernetes/client-node/dist/types.js";
import type { ClusterAccess } from "../leader/lease.ts";
import type { PolicyObject } from "./status-writer.ts";

/** Where the status is written. `kubectl describe` shows no Events for a Kubernetes NetworkPolicy. */
export type StatusTarget = "condition" | "annotation" | "event";

export type StatusCondition = Partial<V1Condition>;

/** The label of a status Event. Its value is the policy's kind. */
export const KIND_LABEL = "bulrush.io/status-of";
const COMPONENT = "bulrush-status";
const MERGE_PATCH = { "content-type": "application/merge-patch+json" };

interface Reference extends Pick<PolicyObject, "kind" | "namespace" | "name" | "uid" | "generation" | "revision"> {
  readonly collection: Collection;
  readonly conditions: readonly (StatusCondition | null)[];
}

interface Write {
  readonly fetch: KubeFetch;
  readonly options: Pick<KubeRequest, "op" | "signal">;
  readonly policy: Reference;
  readonly nowMs: number;
}

const WRITERS = { annotation: writeAnnotation, condition: writeCondition, event: writeEvent };

/**
 * Returns a function that writes a policy's status, and rejects with a KubeError. A patch has the resourceVersion, so it
 * fails if the policy, or another controller's condition, has changed.
 */
export function writerOf(access: ClusterAccess, target: StatusTarget, policy: Reference): PolicyObject["write"] {
  return (status) => {
    const { transport, clock, signal } = access;
    const fetch: KubeFetch = (request) => transport.fetch(request);
    // The default timeout is as long as the API server's own. A busy server needs many seconds to patch a large policy.
    const options = { op: `Write the status of ${objectName(policy)}`, signal };
    return WRITERS[target]({ fetch, options, policy, nowMs: clock.nowMs() }, status);
  };
}

/** The Events of a cluster-scoped object belong in `default` or `kube-system`. Tenants can often read `default`. */
export function eventNamespace(namespace: string): string {
  return namespace || "kube-system";
}

async function writeAnnotation({ fetch, options, policy, nowMs }: Write, { message }: PolicyStatus): Promise<void> {
  const { namespace, name, revision } = policy;
  const annotations = { [STATUS_ANNOTATION]: `${message} as of ${formatTimestamp(nowMs)}` };
  const body = { metadata: { resourceVersion: revision, annotations } };
  const api = await typedApi(fetch, "CustomObjectsApi", { ...options, headers: MERGE_PATCH });
  await api.patchNamespacedCustomObject({ ...resourceOf(policy), namespace, name, body, fieldManager: COMPONENT });
}

async function writeCondition(
  { fetch, options, policy, nowMs }: Write,
  { reason, message }: PolicyStatus,
): Promise<void> {
  const { name, generation, revision, conditions } = policy;
  const status = conditionStatus(reason);
  const unchanged = conditions.find((each) => each?.type === STATUS_CONDITION && each.status === status);
  const lastTransitionTime = unchanged?.lastTransitionTime ?? formatTimestamp(nowMs);
  const own = { type: STATUS_CONDITION, status, reason, message, observedGeneration: generation, lastTransitionTime };
  const others = conditions.filter((each) => each?.type !== STATUS_CONDITION);
  const body = { metadata: { resourceVersion: revision }, status: { conditions: [...others, own] } };
  const api = await typedApi(fetch, "CustomObjectsApi", { ...options, headers: MERGE_PATCH });
  await api.patchClusterCustomObjectStatus({ ...resourceOf(policy), name, body, fieldManager: COMPONENT });
}

/** A policy has one Event, which each write replaces, so no status of an earlier version remains beside it. */
async function writeEvent({ fetch, options, policy, nowMs }: Write, { reason, message }: PolicyStatus): Promise<void> {
  const { collection, kind, namespace, name, uid } = policy;
  const event = { namespace: eventNamespace(namespace), name: `bulrush.${hash("sha1", objectName(policy))}` };
  const body: CoreV1Event = {
    metadata: { name: event.name, labels: { [KIND_LABEL]: kind } },
    involvedObject: { apiVersion: collection.apiVersion, kind: KIND_BY_KEY[kind].kind, namespace, name, uid },
    type: reason === "Enforced" ? "Normal" : "Warning",
    reason,
    message,
    action: "Enforce",
    eventTime: new V1MicroTime(nowMs),
    lastTimestamp: new Date(nowMs),
    reportingComponent: COMPONENT,
    reportingInstance: COMPONENT,
  };
  const api = await typedApi(fetch, "CoreV1Api", options);
  await api.replaceNamespacedEvent({ ...event, body, fieldManager: COMPONENT });
}

function conditionStatus(reason: PolicyStatus["reason"]): "True" | "False" | "Unknown" {
  if (reason === "Unknown") return "Unknown";
  return reason === "Enforced" ? "True" : "False";
}

function resourceOf({ collection }: Reference): { group: string; version: string; plural: string } {
  const [group = "", version = ""] = collection.apiVersion.split("/");
  return { group, version, plural: collection.plural };
}
