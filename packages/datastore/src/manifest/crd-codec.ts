import { tryParseJson } from "@bulrush/base";
import { withRollback } from "@bulrush/convert";
import {
  CALICO_CRD_V1,
  CALICO_V3,
  fieldsOf,
  isObject,
  type JsonObject,
  type Resource,
  type ResourceMetadata,
  ROLLBACK_ANNOTATIONS,
} from "@bulrush/model";
import { withDeletedAsBoolean, withDeletedAsString } from "../api/deleted-field.ts";
import { hasOriginalName, METADATA_ANNOTATION, originalName } from "../api/original-name.ts";
import { withStoredTypes } from "../api/stored-types.ts";
import { translateUid } from "./uid.ts";
import { withoutNulls } from "../api/without-nulls.ts";

/**
 * Matches the label and annotation keys that stay in a stored custom resource's own metadata, where Kubernetes clients
 * can use them. Other keys are stored only inside Calico's metadata annotation.
 */
const EXPOSED_KEY = /projectcalico\.org\/|operator\.tigera\.io\/|^bulrush\.io\/(?:confirm-by|previous-spec)$/;
const ROLLBACK_KEYS: readonly string[] = Object.values(ROLLBACK_ANNOTATIONS);

/**
 * Converts a `crd.projectcalico.org/v1` object to its v3 resource. Restores the user's metadata from the annotation,
 * translates UIDs, and restores a policy's original name and implied types. Resources of other API versions are
 * returned unchanged.
 */
export function readCrd(resource: Resource): Resource {
  if (resource.apiVersion !== CALICO_CRD_V1) return resource;
  const { [METADATA_ANNOTATION]: text, ...objectAnnotations } = stringsOf(resource.metadata.annotations);
  const stored = parseMetadataAnnotation(text);
  const labels = { ...stringsOf(resource.metadata.labels), ...stringsOf(stored["labels"]) };
  // A deadline is a privilege, and admission policies cannot parse the metadata annotation.
  const nested = Object.entries(stringsOf(stored["annotations"])).filter(([key]) => !ROLLBACK_KEYS.includes(key));
  const annotations = { ...objectAnnotations, ...Object.fromEntries(nested) };
  const { uid, creationTimestamp } = resource.metadata;
  const owners = ownerReferences(resource.metadata, CALICO_CRD_V1, CALICO_V3);
  const { labels: _, annotations: __, ...objectMetadata } = resource.metadata;
  const { labels: ___, annotations: ____, ...userMetadata } = stored;
  const metadata: JsonObject = {
    ...objectMetadata,
    ...userMetadata,
    name: originalName(resource, stored["name"]),
    ...(typeof stored["creationTimestamp"] !== "string" && creationTimestamp !== undefined && { creationTimestamp }),
    ...(uid !== undefined && { uid: translateUid(uid) }),
    ...(owners !== undefined && { ownerReferences: owners }),
    ...(Object.keys(labels).length > 0 && { labels }),
    ...(Object.keys(annotations).length > 0 && { annotations }),
  };
  const read = { ...resource, apiVersion: CALICO_V3, metadata: metadata as unknown as ResourceMetadata };
  return withStoredTypes(withDeletedAsBoolean(read));
}

/**
 * Like {@link readCrd}, but keeps the stored name, which identifies the object in a cluster. A policy's original name is
 * whatever its author annotates, and need not be unique.
 */
export function readStored(resource: Resource): Resource {
  const read = readCrd(resource);
  return read === resource ? read : { ...read, metadata: { ...read.metadata, name: resource.metadata.name } };
}

/** Converts a v3 resource to its `crd.projectcalico.org/v1` storage form. The inverse of {@link readCrd}. */
export function writeCrd(resource: Resource): Resource {
  // A copy of a change's deadline in the metadata annotation would outlive its removal by kubectl.
  const {
    name,
    namespace,
    resourceVersion,
    uid,
    managedFields: _,
    ...userMetadata
  } = withRollback(resource, undefined).metadata as ResourceMetadata & JsonObject;
  const owners = ownerReferences(resource.metadata, CALICO_V3, CALICO_CRD_V1);
  const labels = exposedEntries(userMetadata["labels"]);
  const annotations = exposedEntries(resource.metadata.annotations);
  const stored = { ...(hasOriginalName(resource.kind) && { name }), ...userMetadata };
  const metadata: JsonObject = {
    name,
    ...(namespace !== undefined && { namespace }),
    ...(resourceVersion !== undefined && { resourceVersion }),
    ...(uid !== undefined && { uid: translateUid(uid) }),
    ...(Object.keys(labels).length > 0 && { labels }),
    ...(owners !== undefined && { ownerReferences: owners }),
    annotations: { ...annotations, [METADATA_ANNOTATION]: JSON.stringify(stored) },
  };
  const written = { ...resource, apiVersion: CALICO_CRD_V1, metadata: metadata as unknown as ResourceMetadata };
  return withDeletedAsString(written);
}

/**
 * Parses the metadata annotation, dropping server-managed and null fields. Returns {} if it is missing or malformed.
 */
export function parseMetadataAnnotation(text: string | undefined): JsonObject {
  if (text === undefined) return {};
  const { namespace: _, resourceVersion: __, uid: ___, managedFields: ____, ...stored } = fieldsOf(tryParseJson(text));
  return withoutNulls(stored);
}

function ownerReferences(metadata: ResourceMetadata, from: string, to: string): readonly unknown[] | undefined {
  const owners: unknown = (metadata as ResourceMetadata & JsonObject)["ownerReferences"];
  if (!Array.isArray(owners)) return undefined;
  return owners.map((owner: unknown) =>
    isObject(owner) && owner["apiVersion"] === from && typeof owner["uid"] === "string"
      ? { ...owner, apiVersion: to, uid: translateUid(owner["uid"]) }
      : owner,
  );
}

function stringsOf(map: unknown): Record<string, string> {
  if (!isObject(map)) return {};
  const entries = Object.entries(map);
  if (entries.every(([, value]) => typeof value === "string")) return map as Record<string, string>;
  return Object.fromEntries(entries.filter((entry): entry is [string, string] => typeof entry[1] === "string"));
}

function exposedEntries(map: unknown): Record<string, string> {
  return Object.fromEntries(Object.entries(stringsOf(map)).filter(([key]) => EXPOSED_KEY.test(key)));
}
