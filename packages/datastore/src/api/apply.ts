import { resourceIdOf } from "@bulrush/convert";
import { type Resource, sameValue, STATUS_ANNOTATION } from "@bulrush/model";
import { datastoreCodeOf } from "./errors.ts";
import type { DatastoreWriter, StoredResource } from "./writer.ts";
import { withWriteDefaults } from "./write-defaults.ts";

/** The result of {@link applyResource}. As in kubectl, "configured" means that an existing resource was updated. */
export interface ApplyResult {
  readonly action: "created" | "configured" | "unchanged";
  readonly stored: StoredResource;
}

/** Maximum attempts per apply when concurrent writes cause conflicts. */
const MAX_ATTEMPTS = 10;

/**
 * Creates or replaces `resource`, skipping the write if the stored resource is equivalent. Conflicts are retried
 * against the latest revision unless `metadata.resourceVersion` is set. As in kubectl, a missing resource is created
 * even if it has a resourceVersion.
 *
 * @param prepare Returns the resource to write in place of the stored one. It runs again after each conflict.
 * @throws DatastoreError with a code listed in {@link DatastoreWriter}. DATASTORE_CONFLICT means that
 * `metadata.resourceVersion` is stale or that ten attempts conflicted.
 */
export async function applyResource(
  writer: DatastoreWriter,
  resource: Resource,
  signal: AbortSignal,
  prepare: (existing: StoredResource | undefined) => Resource = () => resource,
): Promise<ApplyResult> {
  const { resourceVersion = "" } = resource.metadata;
  const id = resourceIdOf(resource);
  for (let attempt = 1; ; attempt++) {
    try {
      const existing = await writer.get(id, signal);
      const desired = prepare(existing);
      if (existing === undefined) return { action: "created", stored: await writer.create(desired, signal) };
      if (!needsUpdate(existing, desired)) return { action: "unchanged", stored: existing };
      const revision = resourceVersion || existing.revision;
      return { action: "configured", stored: await writer.update(desired, revision, signal) };
    } catch (error) {
      if (resourceVersion !== "" || attempt >= MAX_ATTEMPTS || !isWriteConflict(error)) throw error;
    }
  }
}

/** Returns whether {@link applyResource} would replace the stored resource. */
export function needsUpdate({ resource: stored, revision }: StoredResource, desired: Resource): boolean {
  if (!isEquivalent(stored, desired)) return true;
  // In a copy of the current revision, a different status or finalizer is the user's edit. In an older copy, it may be
  // a controller's update.
  return (
    desired.metadata.resourceVersion === revision && !sameValue(withWriteDefaults(stored), withWriteDefaults(desired))
  );
}

/** Returns true if another writer changed, created or deleted the resource. */
export function isWriteConflict(error: unknown): boolean {
  const code = datastoreCodeOf(error);
  return code === "DATASTORE_CONFLICT" || code === "DATASTORE_ALREADY_EXISTS" || code === "DATASTORE_NOT_FOUND";
}

/** Returns true if two resources are equal after defaulting, ignoring status and server-managed metadata. */
export function isEquivalent(stored: Resource, desired: Resource): boolean {
  return sameValue(comparable(stored), comparable(desired));
}

function comparable(resource: Resource): unknown {
  const { metadata, ...rest } = withWriteDefaults(resource);
  const { name, namespace = "", labels = {} } = metadata;
  const { [STATUS_ANNOTATION]: _, ...annotations } = metadata.annotations ?? {};
  const { apiVersion, kind } = resourceIdOf(resource);
  // IPAMConfiguration is the name of the IPAMConfig kind in the v3 API group.
  const canonicalKind = kind === "IPAMConfiguration" ? "IPAMConfig" : kind;
  return {
    ...rest,
    apiVersion,
    kind: canonicalKind,
    status: undefined,
    metadata: { name, namespace, labels, annotations },
  };
}
