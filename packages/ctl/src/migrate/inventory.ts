import type { DatastoreWriter, StoredListRequest } from "@bulrush/datastore";
import { type ResourceId, resourceIdOf } from "@bulrush/convert";
import {
  CALICO_V3,
  isObject,
  type KindInfo,
  KINDS,
  NAMESPACE_PROFILE_PREFIX,
  type Resource,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
} from "@bulrush/model";
import { toExportable } from "../store/exportable.ts";
import { isMissingKind } from "../store/missing-kind.ts";

/** All resources of one kind in a datastore. */
export interface KindInventory {
  readonly type: KindInfo;
  readonly resources: readonly Resource[];
}

/** Kinds that a datastore migration copies first. Policies come last, so they never reference a missing resource. */
const DEPENDENCY_KINDS: readonly string[] = ["Namespace", "Tier", "ServiceAccount", "Profile", "IPPool", "Node"];

/**
 * Kinds that a datastore migration does not copy. LiveMigration is derived data. ClusterInformation holds the migration
 * lock and is written separately at the end.
 */
const NOT_COPIED: ReadonlySet<string> = new Set(["ClusterInformation", "LiveMigration"]);

/** Kinds whose name differs between Calico's API groups. Most datastores list the same objects under both names. */
const KIND_ALIASES: Readonly<Record<string, string>> = { IPAMConfiguration: "IPAMConfig" };

function rankOf({ kind }: KindInfo): number {
  const index = DEPENDENCY_KINDS.indexOf(kind);
  return index >= 0 ? index : DEPENDENCY_KINDS.length + (kind.endsWith("NetworkPolicy") ? 1 : 0);
}

const COPIED: readonly KindInfo[] = KINDS.filter(
  ({ kind }) => !NOT_COPIED.has(kind) && KIND_ALIASES[kind] === undefined,
).toSorted((a, b) => rankOf(a) - rankOf(b));

/** Name of the built-in profile that every datastore driver synthesizes. */
const DEFAULT_ALLOW_PROFILE = "projectcalico-default-allow";

/**
 * Lists the resources to migrate, grouped by kind in write order. The callback receives a message for each malformed
 * object that is skipped, possibly more than once.
 */
export async function listInventory(
  writer: DatastoreWriter,
  signal: AbortSignal,
  onUnreadable: (message: string) => void = () => undefined,
): Promise<readonly KindInventory[]> {
  const inventory: KindInventory[] = [];
  const seenIds = new Set<string>();
  for (const type of COPIED) {
    const resources: Resource[] = [];
    const names = KINDS.filter(
      ({ kind, apiVersion }) => apiVersion === type.apiVersion && KIND_ALIASES[kind] === type.kind,
    );
    for (const named of [type, ...names]) {
      for await (const resource of listIfSupported(writer, { ...named, onMalformed: onUnreadable }, signal)) {
        const normalized = { ...resource, kind: type.kind };
        // Deduplicate by ID, because a datastore may list a resource under two names of its kind.
        const id = JSON.stringify(resourceIdOf(normalized));
        if (!seenIds.has(id)) resources.push(normalized);
        seenIds.add(id);
      }
    }
    if (resources.length > 0) inventory.push({ type, resources });
  }
  return inventory;
}

async function* listIfSupported(
  writer: DatastoreWriter,
  request: StoredListRequest,
  signal: AbortSignal,
): AsyncGenerator<Resource> {
  try {
    for await (const page of writer.list(request, signal)) for (const { resource } of page) yield resource;
  } catch (error) {
    if (!isMissingKind(error)) throw error;
  }
}

/**
 * Returns a resource as it should be written to the migration's target datastore, or undefined if that datastore
 * derives the resource itself.
 */
export function copyFor(resource: Resource, target: DatastoreWriter["type"]): Resource | undefined {
  const copy = toExportable(resource);
  const { name } = copy.metadata;
  if (copy.kind === "Profile" && name === DEFAULT_ALLOW_PROFILE) return undefined;
  if (copy.kind === "IPAMHandle") return { ...copy, metadata: { ...copy.metadata, name: handleName(copy, target) } };
  if (target !== "kubernetes") return copy;
  switch (copy.kind) {
    // The Kubernetes datastore derives endpoints, profiles and knp.default policies from native resources.
    case "WorkloadEndpoint":
      return undefined;
    case "Profile":
      return [NAMESPACE_PROFILE_PREFIX, SERVICE_ACCOUNT_PROFILE_PREFIX].some((prefix) => name.startsWith(prefix))
        ? undefined
        : copy;
    case "NetworkPolicy":
    case "StagedNetworkPolicy":
      return copy.apiVersion === CALICO_V3 && name.startsWith("knp.default.") ? undefined : copy;
    case "Node":
      return { ...copy, metadata: { ...copy.metadata, name: kubernetesNodeName(copy) } };
    default:
      return copy;
  }
}

/**
 * Returns an IPAM handle's name in the target datastore: the exact `spec.handleID` in etcd, or lowercase in Kubernetes.
 */
function handleName({ metadata: { name }, spec }: Resource, target: DatastoreWriter["type"]): string {
  if (target === "kubernetes") return name.toLowerCase();
  const id = isObject(spec) ? spec["handleID"] : undefined;
  return target === "etcdv3" && typeof id === "string" && id.toLowerCase() === name.toLowerCase() ? id : name;
}

/** Returns the Kubernetes name of a Calico Node from its `orchRefs`, falling back to the Calico name. */
function kubernetesNodeName({ metadata, spec }: Resource): string {
  const references = isObject(spec) && Array.isArray(spec["orchRefs"]) ? (spec["orchRefs"] as unknown[]) : [];
  for (const reference of references) {
    if (isObject(reference) && reference["orchestrator"] === "k8s" && typeof reference["nodeName"] === "string")
      return reference["nodeName"];
  }
  return metadata.name;
}

/** Returns the reason that the target datastore cannot store a kind, or undefined if it can. */
export async function findUnsupportedReason(
  target: DatastoreWriter,
  { type, resources }: KindInventory,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (target.type === "kubernetes" && type.apiVersion !== CALICO_V3 && !type.kind.endsWith("NetworkPolicy"))
    return "managed by Kubernetes";
  const [first] = resources;
  if (first === undefined) return undefined;
  const id: ResourceId = resourceIdOf(first);
  try {
    await target.get(id, signal);
    return undefined;
  } catch (error) {
    if (!isMissingKind(error)) throw error;
    return `the ${target.type} datastore does not store this kind`;
  }
}

/** Returns the namespaces that the copied resources need but a Kubernetes target lacks. */
export async function missingNamespaces(
  target: DatastoreWriter,
  copies: readonly KindInventory[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (target.type !== "kubernetes") return [];
  const required = new Set(
    copies.flatMap(({ type, resources }) =>
      type.namespaced ? resources.map((resource) => resourceIdOf(resource).namespace) : [],
    ),
  );
  const missing: string[] = [];
  for (const name of required) {
    const id: ResourceId = { apiVersion: "v1", kind: "Namespace", namespace: "", name };
    if ((await target.get(id, signal)) === undefined) missing.push(name);
  }
  return missing;
}
