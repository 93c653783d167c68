import { lookupKind, type Resource, type ResourceMetadata } from "@bulrush/model";
import type { SourcePosition } from "./problem.ts";

/** One object of a manifest, with the defaults that an API server would have set. */
export interface ManifestResource {
  readonly resource: Resource;
  readonly source: SourcePosition;
  /** Set if the document is malformed and `resource` is a copy that was repaired so that it can be enforced. */
  readonly isSalvaged?: true;
  /** Set if the document is a Calico policy without `types`, so that those of `resource` were derived from its rules. */
  readonly hasImpliedTypes?: true;
}

/** A resource with its position in a manifest, if it was loaded from a file. */
export interface SourcedResource {
  readonly resource: Resource;
  readonly source?: SourcePosition;
}

/** The API version and kind of a resource. The API version distinguishes Calico's NetworkPolicy from Kubernetes'. */
export interface ResourceType {
  /** The API group and version. Calico kinds always use `projectcalico.org/v3`, never their CRD group. */
  readonly apiVersion: string;
  readonly kind: string;
}

/** Identifies a stored resource. `namespace` is empty for cluster-scoped kinds. */
export interface ResourceId extends ResourceType {
  readonly namespace: string;
  readonly name: string;
}

/**
 * Returns the ID of a resource, with a normalized API version. For namespaced kinds, the namespace defaults to
 * `default`.
 */
export function resourceIdOf({ apiVersion, kind, metadata }: Resource): ResourceId {
  const info = lookupKind(apiVersion, kind);
  const namespace = info?.namespaced === true ? (metadata.namespace ?? "") || "default" : "";
  return { apiVersion: info?.apiVersion ?? apiVersion, kind, namespace, name: metadata.name };
}

/** Returns the metadata that a v3 resource inherits from the Kubernetes resource from which it is converted. */
export function derivedMetadata({ metadata }: Resource, name: string): ResourceMetadata {
  return {
    name,
    ...(metadata.uid !== undefined && { uid: metadata.uid }),
    ...(metadata.resourceVersion !== undefined && { resourceVersion: metadata.resourceVersion }),
    ...(metadata.creationTimestamp !== undefined && { creationTimestamp: metadata.creationTimestamp }),
  };
}
