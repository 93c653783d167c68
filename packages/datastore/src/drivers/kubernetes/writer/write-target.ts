import type { ResourceType } from "@bulrush/convert";
import { CALICO_V3, lookupKind } from "@bulrush/model";
import { DatastoreError } from "../../../api/errors.ts";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";

/** The API resource and storage format used to write a resource type. */
export interface WriteTarget {
  /** Group, version and kind of the stored objects. */
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
  /** True for crd.projectcalico.org/v1, which stores the user's metadata in an annotation. */
  readonly isCrd: boolean;
  /** True if the status is written through the status subresource. */
  readonly hasStatus: boolean;
}

/** Kinds that derive from other resources. They can be watched but not written. */
const DERIVED: ReadonlySet<string> = new Set(["WorkloadEndpoint", "Profile"]);

/** Kinds with a status subresource, as "<apiVersion> <kind>" with the apiVersion used in manifests. */
const WITH_STATUS: ReadonlySet<string> = new Set([
  ...["CalicoNodeStatus", "IPPool", "KubeControllersConfiguration", "Tier"].map((kind) => `${CALICO_V3} ${kind}`),
  "v1 Node",
  "v1 Pod",
  "v1 Service",
  "policy.networking.k8s.io/v1alpha2 ClusterNetworkPolicy",
  "policy.networking.k8s.io/v1alpha1 AdminNetworkPolicy",
  "policy.networking.k8s.io/v1alpha1 BaselineAdminNetworkPolicy",
]);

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
  const hasStatus = WITH_STATUS.has(`${facts.apiVersion} ${kind}`);
  if (facts.apiVersion !== CALICO_V3)
    return { apiVersion, kind, plural: facts.plural, namespaced, isCrd: false, hasStatus };
  const isCrd = group !== CALICO_V3;
  const stored = storedKind(kind, isCrd);
  return {
    apiVersion: group,
    kind: stored,
    plural: lookupKind(CALICO_V3, stored)?.plural ?? facts.plural,
    namespaced,
    isCrd,
    hasStatus,
  };
}

/** Returns the kind's name in the target API group. Only the IPAM configuration kind differs between groups. */
function storedKind(kind: string, isCrd: boolean): string {
  if (kind !== "IPAMConfig" && kind !== "IPAMConfiguration") return kind;
  return isCrd ? "IPAMConfig" : "IPAMConfiguration";
}

export function notSupported({ apiVersion, kind }: ResourceType, action = "written or read by name"): DatastoreError {
  const message = `${kind} (${apiVersion}) cannot be ${action} in a Kubernetes datastore`;
  return new DatastoreError(message, { code: "DATASTORE_NOT_SUPPORTED", data: { apiVersion, kind } });
}
