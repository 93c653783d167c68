/**
 * Some kinds reach their consumers as resources, not as v1 values. Kubelets and controllers keep rewriting the metadata
 * and status of those resources. Without the parts that no consumer reads, such a write produces an equal value, which
 * Typha does not send.
 */
import { isSettingAnnotation } from "@bulrush/config";
import {
  BFD_ANNOTATION,
  type DatastoreKind,
  FLANNEL_BACKEND_ANNOTATION,
  NETWORKING_ANNOTATION,
  type NodeResource,
  type Resource,
  type ResourceKind,
} from "@bulrush/model";
import type { Converter } from "./converter.ts";

/** The parts of a resource that consumers read, besides its identity. */
interface UsedParts {
  /** Returns the fields beside the metadata. A spec keeps its unknown fields, which a newer agent may know. */
  readonly body: (resource: Resource) => object;
  readonly hasLabels?: true;
  readonly isUsedAnnotation?: (key: string) => boolean;
}

const specOf = (resource: Resource): object => pick(resource, ["spec"]);
const SPEC_ONLY: UsedParts = { body: specOf };

/** Services and EndpointSlices were reduced further when they were read. */
const USED_PARTS: Readonly<Partial<Record<DatastoreKind, UsedParts>>> = {
  BGPConfiguration: { body: specOf, isUsedAnnotation: (key) => key === BFD_ANNOTATION },
  BGPPeer: { body: specOf, isUsedAnnotation: (key) => key === BFD_ANNOTATION },
  FelixConfiguration: { body: specOf, isUsedAnnotation: isSettingAnnotation },
  KubernetesEndpointSlice: { body: (slice) => pick(slice, ["addressType", "endpoints", "ports"]), hasLabels: true },
  KubernetesService: { body: (service) => pick(service, ["spec", "status"]) },
  Node: {
    body: nodeBody,
    hasLabels: true,
    isUsedAnnotation: (key) => key === NETWORKING_ANNOTATION || key === FLANNEL_BACKEND_ANNOTATION,
  },
};

/** The metadata that no update changes. */
const IDENTITY = ["name", "namespace", "uid", "creationTimestamp"];

/** Sends the used parts of a resource under a key of its own kind. The revision is part of the update, not the value. */
export const passThroughConverter: Converter = (resource, { kind, namespace, name }) => {
  const { body, hasLabels, isUsedAnnotation } = USED_PARTS[kind] ?? SPEC_ONLY;
  const { labels, annotations } = resource.metadata;
  const usedAnnotations = Object.entries(annotations ?? {}).filter(([key]) => isUsedAnnotation?.(key));
  const metadata = {
    ...pick(resource.metadata, IDENTITY),
    ...(hasLabels && labels && { labels }),
    ...(usedAnnotations.length > 0 && { annotations: Object.fromEntries(usedAnnotations) }),
  };
  const value = { ...pick(resource, ["apiVersion", "kind"]), metadata, ...body(resource) };
  return [{ key: { type: "Resource", kind: kind as ResourceKind, namespace, name }, value: value as Resource }];
};

const NODE_STATUS = [
  "wireguardPublicKey",
  "wireguardPublicKeyV6",
  "podCIDRs",
  "podNetworkAddresses",
  "hasStartupTaint",
];

function nodeBody(node: Resource): object {
  const { spec, status } = node as NodeResource;
  const { interfaces: _, ...usedSpec } = spec ?? {};
  return { ...(spec && { spec: usedSpec }), ...(status && { status: pick(status, NODE_STATUS) }) };
}

function pick(object: object, names: readonly string[]): object {
  return Object.fromEntries(Object.entries(object).filter(([name]) => names.includes(name)));
}
