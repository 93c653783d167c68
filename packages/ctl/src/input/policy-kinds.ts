import type { ResourceId } from "@bulrush/convert";
import { KIND_BY_KEY, kindFacts, POLICY_KINDS, type PolicyKey, type PolicyKind, type Resource } from "@bulrush/model";

function isPolicyKind(kind: string): kind is PolicyKind {
  return Object.hasOwn(POLICY_KINDS, kind);
}

/** True for the kinds whose rules are Calico's: written and v1 rules are one to one. */
export function isCalicoKind(kind: PolicyKind): boolean {
  return !kind.includes("Kubernetes");
}

/** The v1 key of a policy; undefined for another kind. */
export function policyKeyOf({ apiVersion, kind: written, metadata }: Resource): PolicyKey | undefined {
  const kind = kindFacts(apiVersion, written)?.listedAs;
  if (kind === undefined || !isPolicyKind(kind)) return undefined;
  const { name, namespace = "" } = metadata;
  return { type: "Policy", kind, namespace, name };
}

/** The resource of a policy that an explanation names (`kind/namespace/name`, `kind/name`); undefined for no policy. */
export function policyIdOf(text: string): ResourceId | undefined {
  const [kind = "", ...rest] = text.split("/");
  if (!isPolicyKind(kind) || rest.length < 1 || rest.length > 2) return undefined;
  const [name = "", namespace = ""] = rest.toReversed();
  const facts = KIND_BY_KEY[kind];
  return { apiVersion: facts.apiVersion, kind: facts.kind, namespace, name };
}
