import type { ResourceType } from "@bulrush/convert";
import { CALICO_V3, type KindInfo, KINDS, lookupKind } from "@bulrush/model";
import { DatastoreError } from "../../../api/errors.ts";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";

/** The API resource and storage format used to write a resource type. The names are those of the stored objects. */
export interface WriteTarget extends Pick<KindInfo, "apiVersion" | "kind" | "plural" | "namespaced"> {
  /** True for crd.projectcalico.org/v1, which stores the user's metadata in an annotation. */
  readonly isCrd: boolean;
  /** True if the status is written through the status subresource. */
  readonly hasStatus: boolean;
}

/** Kinds that derive from other resources. They can be watched but not written. */
const DERIVED: ReadonlySet<string> = new Set(["WorkloadEndpoint", "Profile"]);

/** Returns true for the Calico v3 Node, which is a view of the Kubernetes Node. */
export function isCalicoNode({ apiVersion, kind }: ResourceType): boolean {
  return apiVersion === CALICO_V3 && kind === "Node";
}

/** Returns the API resource that stores a type. Throws DATASTORE_NOT_SUPPORTED for unknown and derived kinds. */
export function writeTargetOf(type: ResourceType, group: CalicoGroupVersion): WriteTarget {
  const { apiVersion, kind } = type;
  const facts = lookupKind(apiVersion, kind);
  if (facts === undefined || (apiVersion === CALICO_V3 && DERIVED.has(kind))) throw notSupported(type);
  const { namespaced } = facts;
  if (isCalicoNode(type))
    return { apiVersion: "v1", kind, plural: "nodes", namespaced, isCrd: false, hasStatus: false };
  const hasStatus = facts.status !== undefined;
  if (facts.apiVersion !== CALICO_V3)
    return { apiVersion, kind, plural: facts.plural, namespaced, isCrd: false, hasStatus };
  // The IPAM configuration has a different name in each API group.
  const stored = KINDS.find(({ listedAs, crd }) => listedAs === facts.listedAs && crd?.only === group) ?? facts;
  const isCrd = group !== CALICO_V3;
  return { apiVersion: group, kind: stored.kind, plural: stored.plural, namespaced, isCrd, hasStatus };
}

export function notSupported({ apiVersion, kind }: ResourceType, action = "written or read by name"): DatastoreError {
  const message = `${kind} (${apiVersion}) cannot be ${action} in a Kubernetes datastore`;
  return new DatastoreError(message, { code: "DATASTORE_NOT_SUPPORTED", data: { apiVersion, kind } });
}
