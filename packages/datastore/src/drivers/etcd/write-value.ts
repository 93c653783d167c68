import { CALICO_V3, type DatastoreKind, type JsonObject, type Resource } from "@bulrush/model";
import { hasOriginalName, METADATA_ANNOTATION } from "../../api/original-name.ts";
import { isIpamKind, writeIpamValue } from "./ipam-spec.ts";

/** Serializes a resource to its etcd value, omitting `resourceVersion` and `managedFields`. */
export function serializeEtcdValue(kind: DatastoreKind, resource: Resource): Buffer {
  return Buffer.from(JSON.stringify(isIpamKind(kind) ? writeIpamValue(kind, resource.spec) : writeResource(resource)));
}

function writeResource(resource: Resource): unknown {
  const { resourceVersion: _, managedFields: __, ...metadata } = resource.metadata as Resource["metadata"] & JsonObject;
  const nameAnnotation = hasOriginalName(resource.kind)
    ? { annotations: { ...metadata.annotations, [METADATA_ANNOTATION]: JSON.stringify({ name: metadata.name }) } }
    : {};
  return { ...resource, apiVersion: CALICO_V3, metadata: { ...metadata, ...nameAnnotation } };
}
