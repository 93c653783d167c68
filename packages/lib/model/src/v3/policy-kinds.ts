import { POLICY_KINDS, type PolicyKey, type PolicyKind } from "../v1/key.ts";
import { lookupKind } from "./kind.ts";
import type { Resource } from "./resource.ts";

/** Returns whether text is the kind of a v1 policy key. */
export function isPolicyKind(kind: string): kind is PolicyKind {
  return Object.hasOwn(POLICY_KINDS, kind);
}

/** Returns whether a policy kind uses Calico rules, which convert one-to-one to v1 rules. */
export function isCalicoKind(kind: PolicyKind): boolean {
  return !kind.includes("Kubernetes");
}

/** Returns whether a policy kind is ClusterNetworkPolicy or one of its predecessors, which all have a `subject`. */
export function isClusterKind(kind: PolicyKind): boolean {
  return !isCalicoKind(kind) && !POLICY_KINDS[kind].namespaced;
}

/** Returns the v1 key of a policy, or undefined if the resource is not a policy. */
export function policyKeyOf({ apiVersion, kind: resourceKind, metadata }: Resource): PolicyKey | undefined {
  const kind = lookupKind(apiVersion, resourceKind)?.listedAs;
  if (kind === undefined || !isPolicyKind(kind)) return undefined;
  const { name, namespace = "" } = metadata;
  return { type: "Policy", kind, namespace, name };
}
