import { kindFacts, type Resource, type ResourceMetadata } from "@bulrush/model";
import type { SourcePosition } from "./problem.ts";

/** One object of a manifest, with the defaults that an API server would have set. */
export interface ManifestResource {
  readonly resource: Resource;
  readonly source: SourcePosition;
}

/** A resource, and where it was read if it was. */
export interface PlacedResource {
  readonly resource: Resource;
  readonly source?: SourcePosition;
}

/** The kind of what is written, as its author writes it: a Calico `NetworkPolicy` is not a Kubernetes one. */
export interface ResourceType {
  /** `projectcalico.org/v3` for Calico's kinds (never the name of their CRD group), else the group and version. */
  readonly apiVersion: string;
  readonly kind: string;
}

/** Names one stored resource. `namespace` is "" for the kinds without one. */
export interface ResourceId extends ResourceType {
  readonly namespace: string;
  readonly name: string;
}

/** The id of a resource: the group and version that we read; the namespace `default` where one is needed and not said. */
export function resourceIdOf({ apiVersion, kind, metadata }: Resource): ResourceId {
  const facts = kindFacts(apiVersion, kind);
  const namespace = facts?.namespaced === true ? (metadata.namespace ?? "") || "default" : "";
  return { apiVersion: facts?.apiVersion ?? apiVersion, kind, namespace, name: metadata.name };
}

/** The metadata that a v3 resource inherits from the Kubernetes resource from which it is converted. */
export function derivedMetadata({ metadata }: Resource, name: string): ResourceMetadata {
  return {
    name,
    ...(metadata.uid !== undefined && { uid: metadata.uid }),
    ...(metadata.resourceVersion !== undefined && { resourceVersion: metadata.resourceVersion }),
    ...(metadata.creationTimestamp !== undefined && { creationTimestamp: metadata.creationTimestamp }),
  };
}
