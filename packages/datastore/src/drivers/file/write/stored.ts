import { hash } from "node:crypto";
import { messageOf } from "@bulrush/base";
import type { ManifestResource, ResourceId, ResourceType } from "@bulrush/convert";
import { type JsonObject, lookupKind, objectName, type Resource, type ResourceMetadata } from "@bulrush/model";
import { omitUndefined } from "../../../api/environment.ts";
import type { StoredResource } from "../../../api/writer.ts";
import { DatastoreError, type DatastoreErrorCode } from "../../../api/errors.ts";

/** The revision of built-in resources, which exist without a manifest. */
const BUILT_IN_REVISION = "built-in";

/** Returns a manifest resource with a hash of its contents as the revision. */
export function storedOf({ resource, source }: ManifestResource): StoredResource {
  const { resourceVersion: _, ...metadata } = resource.metadata;
  const revision = hash("sha256", JSON.stringify({ ...resource, metadata }), "base64url").slice(0, 16);
  return { resource: { ...resource, metadata: { ...metadata, resourceVersion: revision } }, revision, source };
}

export function builtInStored(resource: Resource): StoredResource {
  const metadata = { ...resource.metadata, resourceVersion: BUILT_IN_REVISION };
  return { resource: { ...resource, metadata }, revision: BUILT_IN_REVISION };
}

/**
 * Prepares a resource for writing to a manifest. Drops server-managed metadata so that the manifest can be applied
 * elsewhere. Keeps the replaced resource's `uid` and `creationTimestamp`, and its status unless a new status is set.
 */
export function prepareForWrite(resource: Resource, replaced: Resource | undefined): Resource {
  const {
    resourceVersion: _version,
    generation: _generation,
    managedFields: _fields,
    ...userMetadata
  } = resource.metadata as ResourceMetadata & { readonly managedFields?: unknown };
  const { uid, creationTimestamp } = replaced?.metadata ?? {};
  const { status } = (replaced ?? {}) as JsonObject;
  const metadata = { ...userMetadata, ...omitUndefined({ uid, creationTimestamp }) };
  const { apiVersion, kind, metadata: _metadata, ...rest } = resource;
  return { apiVersion, kind, metadata, ...(status !== undefined && { status }), ...rest } as Resource;
}

/** @throws DatastoreError DATASTORE_NOT_SUPPORTED if the file datastore does not support the kind. */
export function checkKind(type: ResourceType): void {
  if (lookupKind(type.apiVersion, type.kind)?.apiVersion === type.apiVersion) return;
  const message = `The file datastore does not support kind "${type.kind}" (${type.apiVersion})`;
  throw new DatastoreError(message, { code: "DATASTORE_NOT_SUPPORTED", data: { ...type } });
}

/** @throws DatastoreError DATASTORE_CONFLICT if `revision` differs from the stored revision. */
export function checkRevision(id: ResourceId, existing: StoredResource, revision: string): void {
  if (existing.revision === revision) return;
  const message = `${objectName(id)} has revision ${existing.revision}, not ${revision}: it was modified since it was read`;
  throw errorFor(id, "DATASTORE_CONFLICT", message);
}

export function errorFor(id: ResourceId, code: DatastoreErrorCode, message: string): DatastoreError {
  return new DatastoreError(message, { code, op: "Write manifests", data: { ...id } });
}

const CODES: Readonly<Record<string, DatastoreErrorCode>> = {
  EACCES: "DATASTORE_UNAUTHORIZED",
  EPERM: "DATASTORE_UNAUTHORIZED",
  EROFS: "DATASTORE_UNAUTHORIZED",
  ENOENT: "DATASTORE_NOT_FOUND",
};

/** Wraps a file system error in a DatastoreError whose code matches the errno. */
export function asWriteError(path: string, cause: unknown): DatastoreError {
  if (cause instanceof DatastoreError) return cause;
  const errno = cause instanceof Error && "code" in cause ? String(cause.code) : "";
  return new DatastoreError(`Cannot write "${path}": ${messageOf(cause)}`, {
    code: CODES[errno] ?? "DATASTORE_FAILED",
    op: "Write manifests",
    cause,
    data: { path },
  });
}
