import { compareStrings } from "@bulrush/base";
import type { ResourceId, ResourceType, SourcePosition } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";

/** A stored resource and its revision, which writes use for optimistic concurrency control. */
export interface StoredResource {
  /**
   * The complete Calico v3 or Kubernetes resource. `metadata.resourceVersion` equals {@link revision}. `uid` and
   * `creationTimestamp` are set if the datastore records them.
   */
  readonly resource: Resource;
  /** An opaque revision that changes with every write. */
  readonly revision: string;
  /** The resource's position in its manifest (file datastore only). */
  readonly source?: SourcePosition;
  /** The labels and annotations that the user's manifests set, such as `labels/team` (`get` on Kubernetes only). */
  readonly appliedKeys?: readonly string[];
}

/** The kind and namespace of the resources to list. */
export interface StoredListRequest extends ResourceType {
  /** Restricts the list to one namespace. Defaults to all namespaces. */
  readonly namespace?: string;
  /**
   * Called while listing, once for each malformed datastore entry that was skipped and might be of the requested kind.
   * `message` is one line with the location and cause. An entry whose namespace is unknown is reported regardless of
   * the requested namespace.
   */
  readonly onMalformed?: (message: string) => void;
}

/**
 * Writes resources, and reads their latest state without caching.
 *
 * Errors are DatastoreErrors:
 *
 *     DATASTORE_ALREADY_EXISTS  create: the resource exists
 *     DATASTORE_CONFLICT        update, delete: the revision is stale, or on Kubernetes the UID does not match
 *     DATASTORE_NOT_FOUND       update, delete: the resource does not exist; any call: the kind is not served
 *     DATASTORE_NOT_SUPPORTED   the driver cannot read or write this kind
 *     DATASTORE_UNAUTHORIZED    HTTP 401 or 403, or a read-only directory
 *     DATASTORE_INVALID         the server rejected the resource; the message names the field if known
 *     DATASTORE_LOCKED          timed out waiting for another process to release the write lock
 *     DATASTORE_CONNECTION_REFUSED, DATASTORE_TIMEOUT, DATASTORE_TOO_MANY_REQUESTS, DATASTORE_FAILED: as in a driver
 *
 * Each write is atomic, and durable once its promise resolves. The `revision` argument is the precondition;
 * `metadata.resourceVersion` is ignored. Writers for datastores shared with Calico apply `withWriteDefaults`.
 *
 * The caller must validate resources, retry conflicts (see {@link applyResource}) and close the writer.
 */
export interface DatastoreWriter {
  readonly type: "file" | "kubernetes" | "etcdv3";
  /** Returns the resource, or undefined if it does not exist. */
  get(id: ResourceId, signal: AbortSignal): Promise<StoredResource | undefined>;
  /**
   * Lists resources in pages, sorted by namespace and name. Skips malformed entries and reports them to `onMalformed`.
   */
  list(request: StoredListRequest, signal: AbortSignal): AsyncIterable<readonly StoredResource[]>;
  /** Creates a resource and returns the stored result. */
  create(resource: Resource, signal: AbortSignal): Promise<StoredResource>;
  /**
   * Replaces a resource if `revision` is current, preserving `uid` and `creationTimestamp`. Returns the stored result.
   */
  update(resource: Resource, revision: string, signal: AbortSignal): Promise<StoredResource>;
  /**
   * Writes a manifest with server-side apply if `revision` is current, or if it is undefined and the resource does not
   * exist. The stored spec becomes the manifest's. Only a datastore that tracks the owners of fields implements it.
   * A dry run passes through the server's authorization and admission control.
   *
   * @throws DatastoreError DATASTORE_INVALID if a field that another tool manages would change, unless `force` is set.
   */
  apply?(
    resource: Resource,
    revision: string | undefined,
    options: { readonly force: boolean; readonly isDryRun: boolean },
    signal: AbortSignal,
  ): Promise<StoredResource>;
  /** On Kubernetes, sets one annotation of the stored object, or removes it if `value` is null. Nothing else changes. */
  annotate?(id: ResourceId, key: string, value: string | null, signal: AbortSignal): Promise<void>;
  /** Deletes a resource. If `revision` is set, it must be the current revision. */
  delete(id: ResourceId, revision: string | undefined, signal: AbortSignal): Promise<void>;
  /**
   * Removes a policy's deadline, if it has one, and hands its fields back to the tool that manages it, if `revision` is
   * current. Only a datastore that tracks the owners of fields implements it.
   */
  confirm?(id: ResourceId, revision: string, signal: AbortSignal): Promise<void>;
  /**
   * Restores a policy's recorded spec and metadata and removes its deadline, if `revision` is current. Only
   * a datastore that tracks the owners of fields implements it; in the others, `update` does the same. It is not
   * atomic: after a failure, the policy can have the previous spec and still its deadline, and the call can be repeated.
   */
  restore?(id: ResourceId, revision: string, signal: AbortSignal): Promise<void>;

  /**
   * Returns the `CalicoVersion` GlobalConfig value written by Calico before 3.0, or undefined if it is absent. Only
   * datastores that can contain such data implement this method.
   */
  legacyVersion?(signal: AbortSignal): Promise<string | undefined>;
  /** Returns the global settings of Calico before 3.0, by name. Only a datastore that can be converted implements it. */
  legacySettings?(component: "felix" | "bgp", signal: AbortSignal): Promise<ReadonlyMap<string, string>>;
  /** Closes the writer's connections. Do not use the writer afterward. */
  close(): Promise<void>;
  /** On Kubernetes, returns the API version in which Calico's resources are stored. */
  apiGroup?(signal: AbortSignal): Promise<string>;
  /** On Kubernetes, records the API group in use, so that it is kept if the other one is initialized too. */
  recordApiGroup?(signal: AbortSignal): Promise<void>;
}

/** The order of {@link DatastoreWriter.list}. */
export function compareStored({ resource: a }: StoredResource, { resource: b }: StoredResource): number {
  return (
    compareStrings(a.metadata.namespace ?? "", b.metadata.namespace ?? "") ||
    compareStrings(a.metadata.name, b.metadata.name)
  );
}
