/** Reads the facts that {@link chooseGroup} needs from the API server, and records its choice there. */
import { hasCode } from "@bulrush/base";
import { collectionPath, KubeError, type KubeTransport, operationName } from "@bulrush/kube";
import { KubeClient, type ObjectReference } from "@bulrush/kube/client";
import { CALICO_CRD_V1, CALICO_V3, fieldsOf, type Resource } from "@bulrush/model";
import { readCrd, writeCrd } from "../../../manifest/crd-codec.ts";
import { toDatastoreError } from "../errors.ts";
import type { DatastoreError } from "../../../api/errors.ts";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";
import {
  type BothGroups,
  chooseGroup,
  type GroupFacts,
  lockedGroupInUse,
  otherGroup,
  recordedGroup,
} from "./choose-group.ts";

const IN_USE_SINCE = "bulrush.io/in-use-since";
/** Calico's migration puts this annotation on the objects that it creates. */
export const MIGRATED_BY = "migration.projectcalico.org/migrated-by";
/** Calico's migration puts this annotation on a ClusterInformation that the new group already had. */
const LOCKED_BY = "migration.projectcalico.org/locked-by";

export interface GroupChoice {
  /** Undefined if no group is configured or installed. */
  readonly group: CalicoGroupVersion | undefined;
  /** Present if each group stores its own objects. */
  readonly both?: BothGroups;
}

interface DetectOptions {
  /** The value of CALICO_API_GROUP, which overrides the rule. */
  readonly configured?: CalicoGroupVersion | undefined;
  /** The group that this process has used so far. */
  readonly previous?: CalicoGroupVersion | undefined;
  readonly signal: AbortSignal;
}

/**
 * Returns the API group that holds the Calico resources to enforce. It needs the right to get the ClusterInformation
 * only if the cluster has both groups.
 *
 * @throws DatastoreError if a request fails, or if nothing shows which group is in use.
 */
export async function detectApiGroup(transport: KubeTransport, options: DetectOptions): Promise<GroupChoice> {
  const { configured, previous, signal } = options;
  // A tenant's writes can cause detections, which must not use up the requests that lists and watches need.
  const client = new KubeClient(transport, { skipRateLimit: true });
  try {
    const stored = await storageGroups(client, previous, signal);
    if (stored.length < 2) return { group: configured ?? stored[0] ?? previous };
    // A migration locks the old group first, so in this order it never appears to have two ready groups.
    let v3 = await readFacts(client, CALICO_V3, signal);
    let v1 = await readFacts(client, CALICO_CRD_V1, signal);
    const isUninitialized = v1.state === "absent" && v3.state === "absent" && previous === undefined;
    const mayLeaveLockedGroup = lockedGroupInUse({ [CALICO_CRD_V1]: v1, [CALICO_V3]: v3 }, previous) !== undefined;
    if (configured === undefined && (isUninitialized || mayLeaveLockedGroup)) {
      try {
        v1 = { ...v1, hasPolicies: await storesPolicies(transport, CALICO_CRD_V1, signal) };
        v3 = { ...v3, hasPolicies: await storesPolicies(transport, CALICO_V3, signal) };
      } catch (error) {
        // A program that may not list policies, such as an agent, gets them from Typha and can follow the lock.
        if (isUninitialized || !hasCode(error, "KUBE_UNAUTHORIZED")) throw error;
      }
    }
    const both = { [CALICO_CRD_V1]: v1, [CALICO_V3]: v3 };
    return { group: configured ?? chooseGroup(both, previous), both };
  } catch (error) {
    throw toDatastoreError(error);
  }
}

/**
 * Annotates the ClusterInformation of the group in use, so that the choice survives restarts if the other group becomes
 * ready too. Writes nothing if the rule would keep the group anyway.
 *
 * @throws KubeError or DatastoreError if a request fails.
 */
export async function recordApiGroup(client: KubeClient, nowMs: number, signal: AbortSignal): Promise<void> {
  const { group, both } = await detectApiGroup(client.transport, { signal });
  const groupIfBothAreReady = both === undefined ? CALICO_CRD_V1 : recordedGroup(both);
  if (group === undefined || group === groupIfBothAreReady) return;
  const reference = informationOf(group);
  const stored = readCrd((await client.get(reference, signal)) as Resource);
  const { state, inUseSinceMs = 0 } = factsOf(stored);
  const hasNewestRecord = inUseSinceMs > (both?.[otherGroup(group)].inUseSinceMs ?? 0);
  if (state !== "ready" || hasNewestRecord) return;
  const annotations = { ...stored.metadata.annotations, [IN_USE_SINCE]: new Date(nowMs).toISOString() };
  const annotated = { ...stored, metadata: { ...stored.metadata, annotations } };
  await client.replace(reference, group === CALICO_CRD_V1 ? writeCrd(annotated) : annotated, signal);
}

/** Returns whether a group has a NetworkPolicy or a GlobalNetworkPolicy. @throws KubeError if a request fails. */
export async function storesPolicies(
  transport: KubeTransport,
  apiVersion: CalicoGroupVersion,
  signal: AbortSignal,
): Promise<boolean> {
  for (const plural of ["globalnetworkpolicies", "networkpolicies"]) {
    const collection = { apiVersion, plural };
    const request = { op: operationName("List", collection), path: collectionPath(collection), query: { limit: "1" } };
    try {
      const { items } = fieldsOf(await transport.fetch({ ...request, signal }));
      if (Array.isArray(items) && items.length > 0) return true;
    } catch (error) {
      if (!hasCode(error, "KUBE_NOT_FOUND")) throw error;
    }
  }
  return false;
}

/** Returns the groups that may store objects. Calico's API server only presents those of the old group as the new one. */
async function storageGroups(
  client: KubeClient,
  previous: CalicoGroupVersion | undefined,
  signal: AbortSignal,
): Promise<CalicoGroupVersion[]> {
  const all: CalicoGroupVersion[] = [CALICO_CRD_V1, CALICO_V3];
  let served = all;
  try {
    const names = await client.apiGroups(signal);
    served = all.filter((group) => names.some((name) => group.startsWith(`${name}/`)));
  } catch (error) {
    if (hasCode(error, "KUBE_NOT_FOUND")) return [];
    if (!hasCode(error, "KUBE_UNAUTHORIZED")) throw error;
  }
  if (previous !== undefined && served.length === 1 && served[0] !== previous) {
    // The discovery of a starting API server is incomplete. Leaving a group that is ready would remove its policies.
    const { state } = await readFacts(client, previous, signal);
    if (state !== "absent") served = all;
  }
  if (served.length < 2) return served;
  try {
    // Profiles have no CRD. Unlike the APIService, discovery is readable by every user.
    const isAggregated = (await client.apiResources(CALICO_V3, signal)).includes("profiles");
    return isAggregated ? [CALICO_CRD_V1] : served;
  } catch (error) {
    if (!hasCode(error, "KUBE_NOT_FOUND") && !isUnreadable(error, CALICO_V3)) throw error;
    return served;
  }
}

async function readFacts(client: KubeClient, group: CalicoGroupVersion, signal: AbortSignal): Promise<GroupFacts> {
  try {
    return factsOf(readCrd((await client.get(informationOf(group), signal)) as Resource));
  } catch (error) {
    if (hasCode(error, "KUBE_NOT_FOUND")) return { state: "absent" };
    if (!isUnreadable(error, group)) throw error;
    return { state: "unreadable", error: toDatastoreError(error) as DatastoreError };
  }
}

/** Calico's API server is a pod, which may be unavailable until an agent has programmed its node. */
function isUnreadable(error: unknown, group: CalicoGroupVersion): boolean {
  const status = error instanceof KubeError ? error.data["status"] : undefined;
  return status === 403 || (status === 503 && group === CALICO_V3);
}

function factsOf({ metadata, spec }: Resource): GroupFacts {
  const { annotations = {}, creationTimestamp } = metadata;
  const isMigrated = MIGRATED_BY in annotations || LOCKED_BY in annotations;
  const inUseSinceMs = isMigrated ? Infinity : Date.parse(annotations[IN_USE_SINCE] ?? "");
  return {
    state: fieldsOf(spec)["datastoreReady"] === true ? "ready" : "locked",
    createdMs: Date.parse(creationTimestamp ?? "") || 0,
    ...(!Number.isNaN(inUseSinceMs) && { inUseSinceMs }),
  };
}

function informationOf(apiVersion: CalicoGroupVersion): ObjectReference {
  return { apiVersion, plural: "clusterinformations", namespace: "", name: "default" };
}
