import { type Clock, formatList, hasCode, pushAll } from "@bulrush/base";
import {
  convertKubernetesNode,
  nodeAnnotations,
  readRollback,
  type ResourceId,
  resourceIdOf,
  type ResourceType,
  withRollback,
} from "@bulrush/convert";
import { type Collection, collectionPath, listPages, openTransport } from "@bulrush/kube";
import { KubeClient, type ObjectReference } from "@bulrush/kube/client";
import {
  CALICO_CRD_V1,
  CALICO_V3,
  isObject,
  type JsonObject,
  type KubernetesNodeResource,
  lookupKind,
  type NodeResource,
  objectName,
  type Resource,
  sameValue,
} from "@bulrush/model";
import type { DatastoreContext } from "../../../api/context.ts";
import { flatten, patchMetadata, withOthersMetadata } from "../../../api/merge-metadata.ts";
import { hasOriginalName, METADATA_ANNOTATION } from "../../../api/original-name.ts";
import { withWriteDefaults } from "../../../api/write-defaults.ts";
import type { DatastoreWriter, StoredListRequest, StoredResource } from "../../../api/writer.ts";
import { datastoreCodeOf, DatastoreError, type DatastoreErrorCode } from "../../../api/errors.ts";
import { detectApiGroup, recordApiGroup } from "../api-group/detect-group.ts";
import { ApiDiscovery } from "../discovery.ts";
import { notServed, throwAsDatastoreError, toDatastoreError } from "../errors.ts";
import { readCrd, writeCrd } from "../../../manifest/crd-codec.ts";
import type { CalicoGroupVersion, KubernetesDatastoreConfig } from "../kubernetes-config.ts";
import { appliedKeysOf, changedFields, FIELD_MANAGER, findConflicts, type Managed, takeOver } from "./field-owners.ts";
import { asConfirmed } from "./hand-back.ts";
import { restoreObject } from "./restore-object.ts";
import { isCalicoNode, notSupported, type WriteTarget, writeTargetOf } from "./write-target.ts";
import { withoutNulls } from "../../../api/without-nulls.ts";

/** The resources in which Calico before 3.0 stored one setting per object. The first that has objects is used. */
const LEGACY_PLURALS = { felix: ["globalfelixconfigs", "globalconfigs"], bgp: ["globalbgpconfigs"] };

/** A stored object and the name under which it is stored. */
interface FoundObject {
  readonly object: JsonObject;
  readonly name: string;
}

/** How long a writer may keep using an API group after a migration. */
const API_GROUP_TTL_MS = 5000;

/**
 * Reads and writes individual objects on a Kubernetes API server. Calico kinds are written as CRDs in the served API
 * group, a Calico Node as annotations on the Kubernetes Node, and native kinds unchanged. A status subresource needs a
 * second request, so a write that includes a status is not atomic.
 */
export class KubernetesWriter implements DatastoreWriter {
  readonly type = "kubernetes";
  readonly #client: KubeClient;
  readonly #discovery: ApiDiscovery;
  readonly #usePodCIDR: boolean;
  readonly #clock: Clock;
  readonly #configuredGroup: CalicoGroupVersion | undefined;
  #detected: { readonly group: CalicoGroupVersion; readonly expiresAtMs: number } | undefined;

  private constructor(client: KubeClient, config: KubernetesDatastoreConfig, clock: Clock) {
    this.#client = client;
    this.#discovery = new ApiDiscovery(client, clock);
    this.#clock = clock;
    this.#configuredGroup = config.apiGroup;
    this.#usePodCIDR = config.usePodCIDR ?? false;
  }

  /** Loads credentials without contacting the server. Throws DATASTORE_BAD_CONFIG if the configuration is invalid. */
  static async open(config: KubernetesDatastoreConfig, { clock }: DatastoreContext): Promise<KubernetesWriter> {
    const transport = await openTransport(config, clock).catch(throwAsDatastoreError);
    return new KubernetesWriter(new KubeClient(transport), config, clock);
  }

  async get(id: ResourceId, signal: AbortSignal): Promise<StoredResource | undefined> {
    const target = await this.#targetOf(id, signal);
    const found = await this.#find(target, id, signal);
    return found && this.#withAppliedKeys(id, found.object);
  }

  async *list(request: StoredListRequest, signal: AbortSignal): AsyncGenerator<readonly StoredResource[], void, void> {
    const target = await this.#targetOf(request, signal);
    const { namespace = "" } = request;
    for await (const objects of this.#pages({ ...target, ...(target.namespaced && { namespace }) }, signal)) {
      const page: StoredResource[] = [];
      for (const object of objects) {
        const stored = this.#toStored(request, object);
        if (stored !== undefined) page.push(stored);
        else
          request.onMalformed?.(`${request.kind}: the API server returned an object without a name or resourceVersion`);
      }
      yield page;
    }
  }

  async create(resource: Resource, signal: AbortSignal): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    if (isCalicoNode(id)) throw notSupported(id, "created");
    const target = await this.#targetOf(id, signal);
    // The API server would not detect a duplicate policy stored under the `default.` prefix.
    if (target.isCrd && hasOriginalName(id.kind) && (await this.#find(target, id, signal)) !== undefined)
      throw errorFor(id, "DATASTORE_ALREADY_EXISTS", "already exists");
    const { resourceVersion: _, uid: __, ...metadata } = resource.metadata;
    const body = bodyOf(target, { ...resource, metadata });
    const created = await this.#client
      .create(referenceTo(target, id, id.name), body, signal)
      .catch(throwAsDatastoreError);
    return this.#writeStatus(id, target, id.name, resource, created, signal);
  }

  async update(resource: Resource, revision: string, signal: AbortSignal): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    const target = await this.#targetOf(id, signal);
    const found = await this.#find(target, id, signal);
    if (found === undefined) throw errorFor(id, "DATASTORE_NOT_FOUND", "does not exist");
    const reference = referenceTo(target, id, found.name);
    // Admission policies limit what an agent may change, so fields that the caller kept retain their stored spelling.
    const stored = this.#toStoredOrThrow(id, found.object).resource;
    if (isCalicoNode(id)) {
      const annotations = changedNodeAnnotations(found.object, stored, resource);
      const body = { metadata: { resourceVersion: revision, annotations } };
      // Patching nodes/status can change annotations without permission to modify the Node spec.
      const written = await this.#client.patchStatus(reference, body, signal).catch(throwAsDatastoreError);
      return this.#toStoredOrThrow(id, written);
    }
    const existing = stored.metadata;
    const { uid: _, creationTimestamp: __, ...userMetadata } = resource.metadata;
    const { uid = existing.uid } = resource.metadata;
    if (uid !== existing.uid)
      throw errorFor(id, "DATASTORE_CONFLICT", "has a different UID; it may have been deleted and recreated");
    const metadata = {
      ...userMetadata,
      resourceVersion: revision,
      ...(uid !== undefined && { uid }),
      ...(existing.creationTimestamp !== undefined && { creationTimestamp: existing.creationTimestamp }),
    };
    // Confirming a change must not rewrite the spec and metadata that kubectl or Helm manages.
    const confirmed = withRollback(found.object as unknown as Resource, undefined);
    const kept = withWriteDefaults(this.#toStoredOrThrow(id, confirmed).resource);
    const wanted = withWriteDefaults(resource);
    let body = sameValue(wanted, kept) ? confirmed : bodyOf(target, { ...resource, metadata }, found.name);
    if (sameValue(wanted.metadata, kept.metadata))
      body = { ...body, metadata: { ...confirmed.metadata, resourceVersion: revision } };
    const written = await this.#client.replace(reference, body, signal).catch(throwAsDatastoreError);
    return this.#writeStatus(id, target, found.name, resource, written, signal);
  }

  async apply(
    resource: Resource,
    revision: string | undefined,
    { force, isDryRun }: { readonly force: boolean; readonly isDryRun: boolean },
    signal: AbortSignal,
  ): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    const target = await this.#targetOf(id, signal);
    const found = await this.#find(target, id, signal);
    let object = found?.object as Managed | undefined;
    if (object?.metadata.resourceVersion !== revision)
      throw errorFor(id, "DATASTORE_CONFLICT", "was modified since it was read");
    const stored = found && this.#withAppliedKeys(id, found.object);
    const paths =
      stored && !isCalicoNode(id) ? changedFields(stored.resource, withOthersMetadata(resource, stored)) : [];
    const conflicts = object && !force ? formatList(findConflicts(object, paths)) : "";
    if (conflicts)
      throw errorFor(id, "DATASTORE_INVALID", `conflicts on ${conflicts}. Change it there, or use --force-conflicts`);
    if (isCalicoNode(id) && !revision) throw notSupported(id, "created");
    if (isDryRun && stored && isCalicoNode(id)) return stored;
    // An edited copy of the stored object can also remove a finalizer, which server-side apply cannot.
    const isUpdate = isCalicoNode(id) || (resource.metadata.resourceVersion && !readRollback(resource));
    if (revision && isUpdate && !isDryRun) return this.update(resource, revision, signal);

    const name = found?.name ?? id.name;
    const reference = referenceTo(target, id, name);
    const managedFields = object && takeOver(object, paths);
    if (object && managedFields && !isDryRun) {
      const body = { ...object, metadata: { ...object.metadata, managedFields } };
      object = (await this.#client.replace(reference, body, signal).catch(throwAsDatastoreError)) as Managed;
    }
    const body = withoutImpliedTypes(bodyOf(target, resource, name), resource);
    const metadata = metadataToApply(target, resource, body, object);
    if (isDryRun && object && (managedFields || isUpdate)) {
      // Without the takeover, a dry apply would keep the fields that the real one removes.
      const removed = Object.fromEntries(paths.map((path) => [path.slice(1).join("/"), null]));
      const patched = patchMetadata(object.metadata, { ...removed, ...flatten(metadata as Resource["metadata"]) });
      await this.#client.replace(reference, { ...body, metadata: patched }, signal, true).catch(throwAsDatastoreError);
      return this.#toStoredOrThrow(id, object);
    }
    const written = await this.#client
      .apply(reference, { ...body, metadata }, FIELD_MANAGER, signal, isDryRun)
      .catch(throwAsDatastoreError);
    if (isDryRun) return stored ?? { resource, revision: "" };
    return this.#writeStatus(id, target, name, resource, written, signal);
  }

  async annotate(id: ResourceId, key: string, value: string | null, signal: AbortSignal): Promise<void> {
    const target = await this.#targetOf(id, signal);
    const found = await this.#find(target, id, signal);
    if (found === undefined) throw errorFor(id, "DATASTORE_NOT_FOUND", "does not exist");
    const body = { metadata: { annotations: { [key]: value } } };
    await this.#client.patch(referenceTo(target, id, found.name), body, signal).catch(throwAsDatastoreError);
  }

  async delete(id: ResourceId, revision: string | undefined, signal: AbortSignal): Promise<void> {
    if (isCalicoNode(id)) throw notSupported(id, "deleted");
    const target = await this.#targetOf(id, signal);
    const found = await this.#find(target, id, signal);
    if (found === undefined) throw errorFor(id, "DATASTORE_NOT_FOUND", "does not exist");
    const { uid } = metadataOf(found.object);
    const preconditions = {
      ...(typeof uid === "string" && { uid }),
      ...(revision !== undefined && { resourceVersion: revision }),
    };
    await this.#client
      .delete(referenceTo(target, id, found.name), { preconditions }, signal)
      .catch(throwAsDatastoreError);
  }

  async confirm(id: ResourceId, revision: string, signal: AbortSignal): Promise<void> {
    const { object, path } = await this.#readRevision(id, revision, signal);
    const confirmed = asConfirmed(object);
    if (sameValue(confirmed, object)) return;
    // The only field that this write can set is kubectl's record. kubectl looks for the owner of that record when its
    // user switches to server-side apply.
    const query = { fieldManager: "kubectl-client-side-apply" };
    await this.#client.transport
      .fetch({ op: `Confirm ${objectName(id)}`, method: "PUT", path, query, body: JSON.stringify(confirmed), signal })
      .catch(throwAsDatastoreError);
  }

  async restore(id: ResourceId, revision: string, signal: AbortSignal): Promise<void> {
    const { object, path } = await this.#readRevision(id, revision, signal);
    const request = { op: `Restore ${objectName(id)}`, path, signal };
    await restoreObject(this.#client.transport, request, object).catch(throwAsDatastoreError);
  }

  async legacyVersion(signal: AbortSignal): Promise<string | undefined> {
    return (await this.legacySettings("felix", signal)).get("CalicoVersion");
  }

  async legacySettings(component: "felix" | "bgp", signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const items: unknown[] = [];
    for (const plural of LEGACY_PLURALS[component]) {
      try {
        for await (const page of this.#pages({ apiVersion: CALICO_CRD_V1, plural }, signal)) pushAll(items, page);
      } catch (error) {
        if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND") throw error;
      }
      if (items.length > 0) break;
    }
    const settings = new Map<string, string>();
    for (const item of items) {
      const { name, value = "" } = isObject(item) && isObject(item["spec"]) ? item["spec"] : {};
      if (typeof name === "string") settings.set(name, typeof value === "string" ? value : JSON.stringify(value));
    }
    return settings;
  }

  async apiGroup(signal: AbortSignal): Promise<CalicoGroupVersion> {
    if (this.#configuredGroup !== undefined) return this.#configuredGroup;
    const nowMs = this.#clock.monotonicMs();
    if (this.#detected !== undefined && nowMs < this.#detected.expiresAtMs) return this.#detected.group;
    const { group } = await detectApiGroup(this.#client.transport, { previous: this.#detected?.group, signal });
    // While neither group is installed, a request fails alike in either.
    if (group === undefined) return CALICO_CRD_V1;
    this.#detected = { group, expiresAtMs: nowMs + API_GROUP_TTL_MS };
    return group;
  }

  recordApiGroup(signal: AbortSignal): Promise<void> {
    return recordApiGroup(this.#client, this.#clock.nowMs(), signal).catch(throwAsDatastoreError);
  }

  close(): Promise<void> {
    this.#discovery.close();
    this.#client.transport.close();
    return Promise.resolve();
  }

  async *#pages(collection: Collection, signal: AbortSignal): AsyncGenerator<readonly unknown[]> {
    try {
      for await (const { objects } of listPages(this.#client.transport, collection, { signal })) yield objects;
    } catch (error) {
      throw toDatastoreError(error);
    }
  }

  async #targetOf(type: ResourceType, signal: AbortSignal): Promise<WriteTarget> {
    const isCalico = type.apiVersion === CALICO_V3;
    const target = writeTargetOf(type, isCalico ? await this.apiGroup(signal) : CALICO_CRD_V1);
    const versions = lookupKind(type.apiVersion, type.kind)?.apiVersions;
    const served = versions && (await this.#discovery.servedVersion(versions, target.plural, signal));
    return { ...target, apiVersion: served ?? target.apiVersion };
  }

  /** Returns a stored object and its URL path. Throws DATASTORE_CONFLICT unless it has `revision`. */
  async #readRevision(
    id: ResourceId,
    revision: string,
    signal: AbortSignal,
  ): Promise<{ object: Managed; path: string }> {
    const target = await this.#targetOf(id, signal);
    const found = await this.#find(target, id, signal);
    if (found === undefined || metadataOf(found.object)["resourceVersion"] !== revision)
      throw errorFor(id, "DATASTORE_CONFLICT", "has changed");
    const path = `${collectionPath(referenceTo(target, id, found.name))}/${found.name}`;
    return { object: found.object as unknown as Managed, path };
  }

  /** Finds a stored object by name. For a policy, also tries the `default.` prefix. */
  async #find(target: WriteTarget, id: ResourceId, signal: AbortSignal): Promise<FoundObject | undefined> {
    const names = target.isCrd && hasOriginalName(id.kind) ? [id.name, `default.${id.name}`] : [id.name];
    for (const name of names) {
      const object = await this.#read(target, id, name, signal);
      if (object === undefined) continue;
      // A policy's stored name can differ from the name that the user gave it, so check that this object is the
      // requested one.
      if (this.#toStored(id, object)?.resource.metadata.name === id.name) return { object, name };
    }
    return undefined;
  }

  async #read(target: WriteTarget, id: ResourceId, name: string, signal: AbortSignal): Promise<JsonObject | undefined> {
    try {
      const object = await this.#client.get(referenceTo(target, id, name), signal);
      return isObject(object) ? object : undefined;
    } catch (error) {
      if (!hasCode(error, "KUBE_NOT_FOUND")) throw toDatastoreError(error);
      const isServed = await this.#discovery.serves(target, signal);
      if (isServed !== false) return undefined;
      throw notServed(target);
    }
  }

  /**
   * Writes the status subresource if needed, because writes to the main resource ignore status. Returns the stored
   * result.
   */
  async #writeStatus(
    id: ResourceId,
    target: WriteTarget,
    name: string,
    resource: Resource,
    written: unknown,
    signal: AbortSignal,
  ): Promise<StoredResource> {
    if (!target.hasStatus || resource.status === undefined) return this.#toStoredOrThrow(id, written);
    const body = { ...(isObject(written) ? written : {}), status: resource.status };
    const reference = referenceTo(target, id, name);
    const withStatus = await this.#client.replaceStatus(reference, body, signal).catch(throwAsDatastoreError);
    return this.#toStoredOrThrow(id, withStatus);
  }

  #withAppliedKeys(id: ResourceId, object: JsonObject): StoredResource {
    return { ...this.#toStoredOrThrow(id, object), appliedKeys: appliedKeysOf(object as unknown as Managed) };
  }

  #toStoredOrThrow(id: ResourceId, object: unknown): StoredResource {
    const stored = this.#toStored(id, object);
    if (stored !== undefined) return stored;
    throw new DatastoreError(`${objectName(id)}: the API server response is not a valid object`, {
      code: "DATASTORE_MALFORMED",
    });
  }

  #toStored({ apiVersion, kind }: ResourceType, object: unknown): StoredResource | undefined {
    if (!isObject(object)) return undefined;
    const { managedFields: _, ...metadata } = metadataOf(object);
    const { name, resourceVersion: revision } = metadata;
    if (typeof name !== "string" || typeof revision !== "string") return undefined;
    if (isCalicoNode({ apiVersion, kind })) {
      const node = { ...object, apiVersion: "v1", kind, metadata } as unknown as KubernetesNodeResource;
      return { resource: convertKubernetesNode(node, { usePodCIDR: this.#usePodCIDR }).resource, revision };
    }
    const isCrd = object["apiVersion"] === CALICO_CRD_V1;
    // The API server sends null for some empty lists, such as an EndpointSlice's ports. Manifests drop such fields.
    const fields = withoutNulls(object);
    const stored = { ...fields, apiVersion: object["apiVersion"] ?? apiVersion, metadata } as unknown as Resource;
    const resource = isCrd ? readCrd(stored) : stored;
    // Report the version that the server uses, so that kubectl can apply the result.
    const hasVersions = lookupKind(stored.apiVersion, kind)?.apiVersions !== undefined;
    return { resource: { ...resource, apiVersion: hasVersions ? stored.apiVersion : apiVersion, kind }, revision };
  }
}

/** Builds the request body for a write. `name` overrides the object name when the stored name differs. */
function bodyOf(target: WriteTarget, resource: Resource, name?: string): Resource {
  const { status: _, ...withoutStatus } = withWriteDefaults(resource);
  const body: Resource = target.hasStatus ? withoutStatus : withWriteDefaults(resource);
  if (!target.isCrd) return { ...body, apiVersion: target.apiVersion, kind: target.kind };
  const stored = writeCrd({ ...body, kind: target.kind });
  return name === undefined ? stored : { ...stored, metadata: { ...stored.metadata, name } };
}

/**
 * In projectcalico.org/v3, absent `types` follow the rules. If Bulrush stored them, in the spec or the previous spec,
 * they would no longer follow when the policy's owner adds or removes a direction.
 */
function withoutImpliedTypes(body: Resource, { spec, metadata: { annotations } }: Resource): Resource {
  if (body.apiVersion !== CALICO_V3 || !hasOriginalName(body.kind)) return body;
  return { ...body, spec, metadata: { ...body.metadata, ...(annotations && { annotations }) } };
}

/** Returns the metadata for a server-side apply of `body`, which is `resource` in its stored format. */
function metadataToApply(
  target: WriteTarget,
  resource: Resource,
  body: Resource,
  existing: Managed | undefined,
): object {
  // kubectl and Helm keep the metadata on the object itself, and look for it there.
  const isPlain = target.isCrd && existing && !existing.metadata.annotations?.[METADATA_ANNOTATION];
  const { labels } = resource.metadata;
  return {
    ...body.metadata,
    ...(isPlain && { labels, annotations: withWriteDefaults(resource).metadata.annotations }),
    ...(!existing && { uid: undefined }),
    managedFields: undefined,
    // A creation ignores the version. No stored object has version 1, so a concurrent creation is a conflict.
    resourceVersion: existing?.metadata.resourceVersion ?? "1",
  };
}

/** Returns the annotations of a Kubernetes Node that differ between two versions of its Calico Node. */
function changedNodeAnnotations(kubernetesNode: JsonObject, stored: Resource, wanted: Resource): object {
  const storedLabels = metadataOf(kubernetesNode)["labels"];
  const labels = isObject(storedLabels) ? (storedLabels as Record<string, string>) : {};
  const before = nodeAnnotations(stored as NodeResource, labels);
  const after = nodeAnnotations(wanted as NodeResource, labels);
  const changed = Object.entries(after).filter(([key, value]) => before[key] !== value);
  return Object.fromEntries(changed);
}

function metadataOf(object: JsonObject): JsonObject {
  return isObject(object["metadata"]) ? object["metadata"] : {};
}

function referenceTo({ apiVersion, plural, namespaced }: WriteTarget, id: ResourceId, name: string): ObjectReference {
  return { apiVersion, plural, namespace: namespaced ? id.namespace : "", name };
}

function errorFor(id: ResourceId, code: DatastoreErrorCode, problem: string): DatastoreError {
  return new DatastoreError(`${objectName(id)} ${problem}`, { code });
}
