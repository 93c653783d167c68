/** Watches the policies of one kind in the Kubernetes API, and reads and writes their status. */
import { hash } from "node:crypto";
import { copyString, hasCode, maxOf, sleep } from "@bulrush/base";
import { type Collection, collectionPath, listAll, listPages, openWatch } from "@bulrush/kube";
import {
  formatTimestamp,
  formatKey,
  KIND_BY_KEY,
  objectName,
  type PolicyKind,
  ROLLBACK_ANNOTATIONS,
  STATUS_ANNOTATION,
} from "@bulrush/model";
import type { PolicyStatus } from "@bulrush/proto/admin";
import type { CoreV1Event, V1Condition, V1ObjectMeta } from "@kubernetes/client-node";
import { type ClusterAccess, microTime } from "../leader/lease.ts";
import type { PolicyObject, StatusWriter } from "./status-writer.ts";

export interface PolicySource {
  readonly kind: PolicyKind;
  /** The API versions that may serve the kind, in order of preference. */
  readonly apiVersions: readonly string[];
  /** Where the status is written. `kubectl describe` shows no Events for a Kubernetes NetworkPolicy. */
  readonly target: "condition" | "annotation" | "event";
}

interface ApiObject {
  readonly metadata: V1ObjectMeta;
  readonly status?: { readonly conditions?: unknown };
}

type Condition = Partial<V1Condition>;

const CONDITION = "bulrush.io/Enforced";
const KIND_LABEL = "bulrush.io/status-of";
const COMPONENT = "bulrush-status";
/** The API server's default. */
const EVENT_TTL_MS = 3_600_000;
const RETRY_MS = 1000;
const NOT_SERVED_RETRY_MS = 10_000;
const WRITE_TIMEOUT_MS = 5000;

/** Keeps `writer` up to date with the policies of one kind until the signal aborts. */
export async function watchPolicies(access: ClusterAccess, source: PolicySource, writer: StatusWriter): Promise<void> {
  const { transport, clock, signal, warn } = access;
  const { kind, apiVersions, target } = source;
  let isFirst = true;
  const listAndWatch = async (apiVersion: string): Promise<void> => {
    const collection = { apiVersion, plural: KIND_BY_KEY[kind].plural, isMetadataOnly: target !== "condition" };
    const read = (object: unknown): PolicyObject => toPolicy(access, source, collection, object as ApiObject);
    const { items: listed, revision: listedAt } = await listAll(transport, collection, signal, read);
    writer.replace(kind, isFirst && target === "event" ? await withEvents(access, kind, listed) : listed, isFirst);
    listed.length = 0;
    isFirst = false;
    for (let revision = listedAt; ; ) {
      for await (const events of await openWatch(transport, collection, { revision, signal }))
        for (const event of events) {
          if (event.type === "error") throw event.error;
          if (event.type === "bookmark") ({ revision } = event);
          else {
            const policy = read(event.object);
            ({ revision } = policy);
            writer[event.type === "deleted" ? "delete" : "set"](policy);
          }
        }
      await sleep(clock, RETRY_MS, signal);
    }
  };
  for (let i = 0; !signal.aborted; ) {
    const error = await listAndWatch(apiVersions[i] ?? "").catch((cause: unknown) => cause);
    const isServed = !hasCode(error, "KUBE_NOT_FOUND");
    i = isServed ? 0 : (i + 1) % apiVersions.length;
    if (i > 0) continue;
    if (!isServed) writer.replace(kind, [], false);
    else if (!signal.aborted && !hasCode(error, "KUBE_EXPIRED")) warn(error);
    await sleep(clock, isServed ? RETRY_MS : NOT_SERVED_RETRY_MS, signal).catch(() => {});
  }
}

/** Adds the status that an earlier writer has left in Events. */
async function withEvents(access: ClusterAccess, kind: PolicyKind, policies: PolicyObject[]): Promise<PolicyObject[]> {
  const byUid = new Map(policies.map((policy) => [policy.uid, policy]));
  const collection = { apiVersion: "v1", plural: "events", labelSelector: `${KIND_LABEL}=${kind}` };
  for await (const { objects } of listPages(access.transport, collection, access))
    for (const { metadata, involvedObject, message = "", lastTimestamp } of objects as CoreV1Event[]) {
      const policy = byUid.get(involvedObject.uid ?? "");
      // A tenant can create an Event about any object, but only in its own namespace.
      if (policy !== undefined && metadata.namespace === eventNamespace(policy.namespace))
        byUid.set(policy.uid, { ...policy, stored: { message, atMs: Date.parse(String(lastTimestamp)) } });
    }
  return [...byUid.values()];
}

/** The Events of a cluster-scoped object belong in `default` or `kube-system`. Tenants can often read `default`. */
function eventNamespace(namespace: string): string {
  return namespace || "kube-system";
}

/** Keeps nothing of the object that a tenant can make large. */
function toPolicy(
  access: ClusterAccess,
  source: PolicySource,
  collection: Collection,
  object: ApiObject,
): PolicyObject {
  const { kind, target } = source;
  const { name = "", namespace = "", uid = "", generation = 0, resourceVersion: revision = "" } = object.metadata;
  const { [STATUS_ANNOTATION]: annotation, ...annotations } = object.metadata.annotations ?? {};
  const conditions = Array.isArray(object.status?.conditions) ? (object.status.conditions as (Condition | null)[]) : [];
  const own = conditions.find((condition) => condition?.type === CONDITION);
  const message = target === "annotation" ? annotation?.replace(/ as of \S+$/, "") : own?.message;
  const times = [object.metadata.creationTimestamp, ...(object.metadata.managedFields ?? []).map(({ time }) => time)];
  const ageMs = access.clock.nowMs() - maxOf(times.map((time) => Date.parse(String(time)) || 0));
  const reference = { collection, kind, namespace, name, uid, generation, revision, conditions };
  return {
    kind,
    namespace,
    uid,
    generation,
    revision,
    path: formatKey({ type: "Policy", kind, namespace, name }),
    name: objectName({ kind, namespace, name }),
    // Confirming a change alters only annotations.
    version: hash("sha1", JSON.stringify([uid, generation, annotations]), "base64"),
    hasDeadline: ROLLBACK_ANNOTATIONS.deadline in annotations,
    expires: target === "event",
    mayHaveExpired: target === "event" && ageMs > EVENT_TTL_MS,
    stored: typeof message === "string" ? { message: copyString(message.slice(0, 2048)), atMs: 0 } : undefined,
    write: writerOf(access, target, reference),
  };
}

type Reference = Pick<PolicyObject, "kind" | "namespace" | "name" | "uid" | "generation" | "revision"> & {
  readonly collection: Collection;
  readonly conditions: readonly (Condition | null)[];
};

function writerOf(access: ClusterAccess, target: PolicySource["target"], policy: Reference): PolicyObject["write"] {
  return ({ reason, message }: PolicyStatus) => {
    const { collection, kind, namespace, name, uid, generation, revision: resourceVersion, conditions } = policy;
    const nowMs = access.clock.nowMs();
    const now = formatTimestamp(nowMs);
    const send = (method: string, path: string, type: string, body: object): Promise<unknown> =>
      access.transport.fetch({
        op: `Write the status of ${objectName(policy)}`,
        method,
        path,
        headers: { "content-type": type },
        query: { fieldManager: COMPONENT },
        body: JSON.stringify(body),
        signal: access.signal,
        timeoutMs: WRITE_TIMEOUT_MS,
      });
    const path = `${collectionPath({ ...collection, namespace })}/${name}`;
    // The resourceVersion makes a patch fail if the policy, or another controller's condition, has changed.
    if (target === "annotation") {
      const annotations = { [STATUS_ANNOTATION]: `${message} as of ${now}` };
      return send("PATCH", path, "application/merge-patch+json", { metadata: { resourceVersion, annotations } });
    }
    if (target === "condition") {
      const status = reason === "Enforced" ? "True" : reason === "Unknown" ? "Unknown" : "False";
      const same = conditions.find((each) => each?.type === CONDITION && each.status === status);
      const lastTransitionTime = same?.lastTransitionTime ?? now;
      const own = { type: CONDITION, status, reason, message, observedGeneration: generation, lastTransitionTime };
      return send("PATCH", `${path}/status`, "application/merge-patch+json", {
        metadata: { resourceVersion },
        status: { conditions: [...conditions.filter((each) => each?.type !== CONDITION), own] },
      });
    }
    // A policy has one Event, which each write replaces, so no status of an earlier version remains beside it.
    const eventName = `bulrush.${hash("sha1", objectName(policy))}`;
    return send("PUT", `/api/v1/namespaces/${eventNamespace(namespace)}/events/${eventName}`, "application/json", {
      metadata: { name: eventName, labels: { [KIND_LABEL]: kind } },
      involvedObject: { apiVersion: collection.apiVersion, kind: KIND_BY_KEY[kind].kind, namespace, name, uid },
      type: reason === "Enforced" ? "Normal" : "Warning",
      reason,
      message,
      action: "Enforce",
      eventTime: microTime(nowMs),
      lastTimestamp: now,
      reportingComponent: COMPONENT,
      reportingInstance: COMPONENT,
    });
  };
}
