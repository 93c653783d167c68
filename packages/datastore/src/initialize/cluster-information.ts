import type { ResourceId } from "@bulrush/convert";
import { CALICO_V3, type ClusterInformationSpec, fieldsOf, type Resource } from "@bulrush/model";

/** The ID of the ClusterInformation singleton. */
export const CLUSTER_INFORMATION_ID: ResourceId = {
  apiVersion: CALICO_V3,
  kind: "ClusterInformation",
  namespace: "",
  name: "default",
};

/** The values that a component contributes to ClusterInformation at startup. */
export interface ClusterAttributes {
  /** The component's Calico version, or "" to leave the stored version unchanged. */
  readonly version: string;
  /** Comma-separated cluster type tokens, such as "k8s,bgp". */
  readonly clusterType: string;
}

/** Returns the spec of a ClusterInformation, or an empty spec if it is missing or not an object. */
export function specOfClusterInformation(resource: Resource | undefined): ClusterInformationSpec {
  return fieldsOf(resource?.spec) as ClusterInformationSpec;
}

/**
 * Returns the updated ClusterInformation, or undefined if no change is needed. Sets the version, appends missing
 * cluster type tokens, and fills in a missing GUID or ready flag. An explicit `datastoreReady: false` is preserved.
 *
 * @param newGuid Returns 32 random hex digits.
 */
export function nextClusterInformation(
  existing: Resource | undefined,
  { version, clusterType }: ClusterAttributes,
  newGuid: () => string,
): Resource | undefined {
  const spec = specOfClusterInformation(existing);
  const type = appendTokens(spec.clusterType ?? "", clusterType);
  const next: ClusterInformationSpec = {
    ...spec,
    ...(version !== "" && { calicoVersion: version }),
    ...(type !== "" && { clusterType: type }),
    ...((spec.clusterGUID ?? "") === "" && { clusterGUID: newGuid() }),
    ...(typeof spec.datastoreReady !== "boolean" && { datastoreReady: true }),
  };
  const isSame = (Object.keys(next) as (keyof ClusterInformationSpec)[]).every((field) => next[field] === spec[field]);
  if (existing !== undefined && isSame) return undefined;
  const { apiVersion, kind, name } = CLUSTER_INFORMATION_ID;
  return { apiVersion, kind, metadata: existing?.metadata ?? { name }, spec: next };
}

/** Appends missing tokens to a comma-separated list, preserving order and dropping empty tokens. */
function appendTokens(type: string, added: string): string {
  const tokens = type.split(",");
  for (const token of added.split(",")) if (!tokens.includes(token)) tokens.push(token);
  return tokens.filter((token) => token !== "").join(",");
}
