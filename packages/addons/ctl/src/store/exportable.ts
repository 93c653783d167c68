import type { DatastoreWriter } from "@bulrush/datastore";
import { isObject, type Resource } from "@bulrush/model";

/** Metadata fields that are managed by the server or only meaningful in the original datastore. */
const SERVER_MANAGED_FIELDS: ReadonlySet<string> = new Set([
  "uid",
  "resourceVersion",
  "generation",
  "creationTimestamp",
  "deletionTimestamp",
  "deletionGracePeriodSeconds",
  "selfLink",
  "managedFields",
  "ownerReferences",
  "finalizers",
]);

/**
 * Returns a resource without the fields that its datastore manages, so that it can be written to another one. In a
 * directory, the user writes the status, such as a pod's addresses, so it is kept.
 */
export function toExportable(resource: Resource, source: DatastoreWriter["type"]): Resource {
  const stripped = withoutStoreFields(resource) as Resource;
  const metadata = { ...stripped.metadata };
  // Only etcd allows uppercase letters in a handle's name, and only one API group knows the kind IPAMConfiguration.
  if (resource.kind === "IPAMHandle") metadata.name = resource.metadata.name.toLowerCase();
  const kind = resource.kind === "IPAMConfiguration" ? "IPAMConfig" : resource.kind;
  return { ...(source === "file" ? resource : stripped), kind, metadata };
}

/** Returns a resource under the name by which `target` stores it: etcd names an IPAMHandle by its exact ID. */
export function namedFor(resource: Resource, target: DatastoreWriter["type"]): Resource {
  const { kind, metadata, spec } = resource;
  const id = target === "etcdv3" && kind === "IPAMHandle" && isObject(spec) ? spec["handleID"] : undefined;
  if (typeof id !== "string" || id.toLowerCase() !== metadata.name) return resource;
  return { ...resource, metadata: { ...metadata, name: id } };
}

/** Returns a resource without its status and server-managed metadata. */
export function withoutStoreFields(resource: unknown): unknown {
  const { status: _, ...rest } = resource as Readonly<Record<string, unknown>>;
  const userMetadata = Object.entries(rest["metadata"] ?? {}).filter(([name]) => !SERVER_MANAGED_FIELDS.has(name));
  return { ...rest, metadata: Object.fromEntries(userMetadata) };
}
