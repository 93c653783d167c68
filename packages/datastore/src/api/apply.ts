import { resourceIdOf, withRollback } from "@bulrush/convert";
import { type JsonObject, type Resource, sameValue, STATUS_ANNOTATION } from "@bulrush/model";
import { datastoreCodeOf, DatastoreError } from "./errors.ts";
import {
  APPLIED_ANNOTATION,
  patchMetadata,
  previousMetadata,
  withOthersMetadata,
  withRecords,
} from "./merge-metadata.ts";
import type { DatastoreWriter, StoredResource } from "./writer.ts";
import { withWriteDefaults } from "./write-defaults.ts";

/** The result of {@link applyResource}. As in kubectl, "configured" means that an existing resource was updated. */
export interface ApplyResult {
  readonly action: "created" | "configured" | "unchanged";
  readonly stored: StoredResource;
}

/** How to apply a user's manifest. */
export interface ApplyOptions {
  /** Returns the resource to write in place of the stored one. It runs again after each conflict. */
  readonly prepare: (existing: StoredResource | undefined) => Resource;
  /** Changes fields that another tool manages. */
  readonly force: boolean;
  /** Writes nothing, but fails if the write would be refused. The result has the resource that is stored, or else the manifest. */
  readonly isDryRun: boolean;
}

/** Maximum attempts per write when concurrent writes cause conflicts. */
const MAX_ATTEMPTS = 10;

/**
 * Creates or replaces `resource`, skipping the write if the stored resource is equivalent. Conflicts are retried
 * against the latest revision unless `metadata.resourceVersion` is set. As in kubectl, a missing resource is created
 * even if it has a resourceVersion.
 *
 * @param options If set, the metadata of other writers is kept, on Kubernetes by server-side apply.
 * @throws DatastoreError with a code listed in {@link DatastoreWriter}. DATASTORE_CONFLICT means that
 * `metadata.resourceVersion` is stale or that ten attempts conflicted.
 */
export function applyResource(
  writer: DatastoreWriter,
  resource: Resource,
  signal: AbortSignal,
  options?: ApplyOptions,
): Promise<ApplyResult> {
  const { resourceVersion = "" } = resource.metadata;
  const id = resourceIdOf(resource);
  const apply = async (): Promise<ApplyResult> => {
    const existing = await writer.get(id, signal);
    const desired = options ? withRecords(options.prepare(existing), existing, "apply" in writer) : resource;
    const merged = options && existing ? withOthersMetadata(desired, existing) : desired;
    // A key that the manifest now shares with another writer is recorded, so that a later manifest can remove it.
    const [before, after] = [existing?.resource, merged].map((it) => it?.metadata.annotations?.[APPLIED_ANNOTATION]);
    const isRecorded = !options || resourceVersion !== "" || before === undefined || before === after;
    if (existing && isRecorded && !needsUpdate(existing, merged)) return { action: "unchanged", stored: existing };
    const [action, revision] = [existing ? "configured" : "created", resourceVersion || existing?.revision] as const;
    if (options && writer.apply)
      return { action, stored: await writer.apply(desired, existing && revision, options, signal) };
    if (options?.isDryRun && existing && revision !== existing.revision)
      throw new DatastoreError("The resource was modified since it was read", { code: "DATASTORE_CONFLICT" });
    if (options?.isDryRun) return { action, stored: existing ?? { resource, revision: "" } };
    const write = existing && revision ? writer.update(merged, revision, signal) : writer.create(merged, signal);
    return { action, stored: await write };
  };
  return resourceVersion === "" ? retryConflicts(apply) : apply();
}

/** Calls `readAndWrite` again while it loses to another writer, up to ten times in all. */
export async function retryConflicts<T>(readAndWrite: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await readAndWrite();
    } catch (error) {
      if (attempt >= MAX_ATTEMPTS || !isWriteConflict(error)) throw error;
    }
  }
}

/**
 * Ends a policy's unconfirmed change if its revision is current: restores the `previous` spec with the labels and
 * annotations that the change replaced, or else deletes the policy.
 */
export async function revertChange(
  writer: DatastoreWriter,
  { resource, revision }: StoredResource,
  previous: JsonObject | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (previous === undefined) return writer.delete(resourceIdOf(resource), revision, signal);
  if (writer.restore) return writer.restore(resourceIdOf(resource), revision, signal);
  const metadata = patchMetadata(resource.metadata, previousMetadata(resource));
  await writer.update(withRollback({ ...resource, metadata, spec: previous }, undefined), revision, signal);
}

/** Returns whether {@link applyResource} would replace the stored resource. */
export function needsUpdate({ resource: stored, revision }: StoredResource, desired: Resource): boolean {
  if (!isEquivalent(stored, desired)) return true;
  // In a copy of the current revision, a different status or finalizer is the user's edit. In an older copy, it may be
  // a controller's update.
  return desired.metadata.resourceVersion === revision && !sameValue(editable(stored), editable(desired));
}

/** Omits the record of applied keys, which `apply` adds even to an unedited copy. */
function editable(resource: Resource): Resource {
  const metadata = patchMetadata(resource.metadata, { [`annotations/${APPLIED_ANNOTATION}`]: null });
  return withWriteDefaults({ ...resource, metadata });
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
  const { [STATUS_ANNOTATION]: _, [APPLIED_ANNOTATION]: __, ...annotations } = metadata.annotations ?? {};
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
