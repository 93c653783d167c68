import type { ResourceId } from "@bulrush/convert";
import { KIND_BY_KEY, lookupKind, POLICY_KINDS, type PolicyKey, type PolicyKind, type Resource } from "@bulrush/model";

function isPolicyKind(kind: string): kind is PolicyKind {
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

/** Parses `kind/namespace/name` or `kind/name` into a policy's resource ID. Returns undefined for other text. */
export function policyIdOf(text: string): ResourceId | undefined {
  const [kind = "", ...rest] = text.split("/");
  if (!isPolicyKind(kind) || rest.length < 1 || rest.length > 2) return undefined;
  const [name = "", namespace = ""] = rest.toReversed();
  const facts = KIND_BY_KEY[kind];
  return { apiVersion: facts.apiVersion, kind: facts.kind, namespace, name };
}
