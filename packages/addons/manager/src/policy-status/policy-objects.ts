/** Watches the policies of one kind in the Kubernetes API, and reads their status. */
import { hash } from "node:crypto";
import { copyString, hasCode, maxOf, sleep } from "@bulrush/base";
import { type Collection, listPages } from "@bulrush/kube";
import { runInformer } from "@bulrush/kube/client-node";
import {
  formatKey,
  KIND_BY_KEY,
  objectName,
  type PolicyKind,
  ROLLBACK_ANNOTATIONS,
  STATUS_ANNOTATION,
  STATUS_CONDITION,
} from "@bulrush/model";
import type { CoreV1Event, V1ObjectMeta } from "@kubernetes/client-node";
import type { ClusterAccess } from "../leader/lease.ts";
import { type StatusCondition, eventNamespace, KIND_LABEL, type StatusTarget, writerOf } from "./status-targets.ts";
import type { PolicyObject, StatusWriter } from "./status-writer.ts";

export interface PolicySource {
  readonly kind: PolicyKind;
  /** The API versions that may serve the kind, in order of preference. */
  readonly apiVersions: readonly string[];
  readonly target: StatusTarget;
}

interface ApiObject {
  readonly metadata: V1ObjectMeta;
  readonly status?: { readonly conditions?: unknown };
}

/** The API server's default. */
const EVENT_TTL_MS = 3_600_000;
const RETRY_MS = 1000;
const NOT_SERVED_RETRY_MS = 10_000;

/** Keeps `writer` up to date with the policies of one kind until the signal aborts. */
export async function watchPolicies(access: ClusterAccess, source: PolicySource, writer: StatusWriter): Promise<void> {
  const { transport, clock, signal, warn } = access;
  const { kind, apiVersions, target } = source;
  let isFirst = true;
  const follow = (apiVersion: string): Promise<never> => {
    const collection = { apiVersion, plural: KIND_BY_KEY[kind].plural, isMetadataOnly: target !== "condition" };
    return runInformer(transport, collection, {
      clock,
      signal,
      read: (object) => toPolicy(access, source, collection, object as ApiObject),
      async onSynced(listed) {
        const policies = isFirst && target === "event" ? await withEvents(access, kind, listed) : listed;
        writer.replace(kind, policies, isFirst);
        isFirst = false;
      },
      onSet: (policy) => writer.set(policy),
      onDelete: (policy) => writer.delete(policy),
    });
  };
  for (let i = 0; !signal.aborted; ) {
    const error = await follow(apiVersions[i] ?? "").catch((cause: unknown) => cause);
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
  const conditions = Array.isArray(object.status?.conditions)
    ? (object.status.conditions as (StatusCondition | null)[])
    : [];
  const own = conditions.find((condition) => condition?.type === STATUS_CONDITION);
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
