import type { Resource } from "@bulrush/model";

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

/** Returns a resource without status and server-managed metadata, so that it can be written to another datastore. */
export function toExportable(resource: Resource): Resource {
  const { status: _status, ...rest } = resource as Resource & { readonly status?: unknown };
  const metadata = Object.fromEntries(
    Object.entries(resource.metadata).filter(([name]) => !SERVER_MANAGED_FIELDS.has(name)),
  );
  return { ...rest, metadata: metadata as unknown as Resource["metadata"] };
}
