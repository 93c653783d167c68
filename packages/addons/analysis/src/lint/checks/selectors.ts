import { formatList } from "@bulrush/base";
import {
  type FieldPath,
  type JsonObject,
  isClusterKind,
  isWithin,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  namespaceTerm,
} from "@bulrush/model";
import { objectAt } from "../../repository/object-at.ts";
import type { LintContext } from "../context.ts";
import { peerSelectors, SELECTOR_FIELDS } from "../peer-selectors.ts";
import { isSet, type PolicyView, selectsEveryPod } from "../policy-view.ts";
import type { LintInventory } from "../inventory.ts";
import type { Warning } from "../warning.ts";
import { orphanedPolicies } from "./namespaces.ts";

/** Warns about selectors that match nothing or are on the wrong side of a rule. */
export function* selectorWarnings(context: LintContext): Iterable<Warning> {
  const { policies, inventory } = context;
  const wrongSides = policies.flatMap((policy) => [...ownSideWarnings(policy, inventory)]);
  yield* wrongSides;
  if (!inventory.hasEndpoints) return;
  // Skip policies in undefined namespaces, which already get a missing-namespace warning.
  const orphaned = new Set(orphanedPolicies(context));
  for (const policy of policies) {
    if (orphaned.has(policy)) continue;
    const path = selectingField(policy);
    if (path !== undefined) yield* emptyMatchWarnings(policy, path, policy.v1.selector, false, inventory);
  }
  for (const { policy, path, selector } of peerSelectors(policies)) {
    if (orphaned.has(policy)) continue;
    if (wrongSides.some((warning) => warning.entry === policy.entry && isWithin(path, warning.path))) continue;
    yield* emptyMatchWarnings(policy, path, selector, true, inventory);
  }
}

function* emptyMatchWarnings(
  { entry, key, isCalico }: PolicyView,
  path: FieldPath,
  selector: string,
  isPeer: boolean,
  inventory: LintInventory,
): Iterable<Warning> {
  // Namespace selectors cannot be checked if the manifests lack some Namespaces and their labels.
  if (!inventory.hasAllNamespaces && selector.includes(NAMESPACE_LABEL_PREFIX)) return;
  const matched = inventory.select(selector);
  if (matched === undefined) return;
  if ([...matched].some((member) => isPeer || inventory.members[member]?.kind !== "set")) return;
  // The other peers of a Kubernetes rule may still match.
  const peerEffect = isCalico ? "the rule matches nothing" : "the peer has no effect";
  const effect = isPeer ? peerEffect : "the policy applies to no endpoints";
  if (inventory.matchesHostNetwork(selector)) {
    const message = `The selector matches only host-network pods, which are not workload endpoints, so ${effect}`;
    yield { code: "selector-matches-host-network-only", entry, path, message };
    return;
  }
  // The manifests are not the whole cluster. A peer in any namespace is usually another team's, such as cluster DNS.
  if (isPeer && selector.startsWith(`(has(${NAMESPACE_LABEL}))`)) return;
  const hint = otherNamespacesHint(selector, key.namespace, isPeer, inventory);
  // A policy in "default" that would match elsewhere probably lacks its namespace.
  if (!inventory.hasEndpointsInScope(selector) && (key.namespace !== "default" || hint === "")) return;
  const message = `The selector matches nothing in ${inventory.place}, so ${effect}${hint}`;
  yield { code: "selector-matches-nothing", entry, path, message, selector };
}

/** Returns a hint that lists the other namespaces in which a selector would match, or "" if there are none. */
function otherNamespacesHint(selector: string, namespace: string, isPeer: boolean, inventory: LintInventory): string {
  const term = namespaceTerm(namespace);
  if (namespace === "" || !selector.includes(term)) return "";
  const matched = inventory.select(selector.replaceAll(term, `has(${NAMESPACE_LABEL})`)) ?? [];
  const found = new Set([...matched].flatMap((member) => inventory.members[member]?.labels.get(NAMESPACE_LABEL) ?? []));
  if (found.size === 0) return "";
  const names = [...found].sort().map((name) => `"${name}"`);
  const rule = isPeer ? ", but a peer without a namespace selector is limited to the policy's namespace" : "";
  return `; it would match in ${formatList(names, MAX_LISTED_NAMESPACES)}${rule}`;
}

/** Namespaces named in the hint on where a selector would match. The rest are only counted. */
const MAX_LISTED_NAMESPACES = 3;

/** Returns the path of the field that selects a policy's endpoints, or undefined if the policy selects all in scope. */
function selectingField({ spec, key, isCalico }: PolicyView): FieldPath | undefined {
  if (isCalico) {
    const name = ["selector", "namespaceSelector", "serviceAccountSelector"].find((field) => isSet(spec[field]));
    return name === undefined ? undefined : ["spec", name];
  }
  if (isClusterKind(key.kind)) return ["spec", "subject"];
  return Object.keys(objectAt(spec, "podSelector")).length > 0 ? ["spec", "podSelector"] : undefined;
}

/**
 * Warns about a selector on the wrong side of a rule. For example, an ingress rule with no source, whose destination
 * selector matches none of the policy's endpoints, was probably intended to select the client.
 */
function* ownSideWarnings(policy: PolicyView, inventory: LintInventory): Iterable<Warning> {
  if (!policy.isCalico) return;
  const selected = inventory.hasEndpoints ? inventory.select(policy.v1.selector) : undefined;
  for (const { direction, rules } of policy.directions) {
    const [localSide, peerSide] =
      direction === "ingress" ? (["destination", "source"] as const) : (["source", "destination"] as const);
    for (const { path, original, v1 } of rules) {
      const name = SELECTOR_FIELDS.find((field) => isSet(objectAt(original, localSide)[field]));
      if (name === undefined || Object.values(objectAt(original, peerSide)).some(isSet)) continue;
      if (narrowsPolicy(policy, objectAt(original, localSide))) continue;
      const selector = (direction === "ingress" ? v1[0]?.dst_selector : v1[0]?.src_selector) ?? "";
      const matched = inventory.select(selector);
      if (selected !== undefined && matched !== undefined && [...selected].some((member) => matched.has(member)))
        continue;
      const message = `In an ${direction} rule, ${localSide} refers to the policy's own endpoints, and ${peerSide} is not set; did you mean ${peerSide}.${name}?`;
      yield { code: "selector-on-own-side", entry: policy.entry, path: [...path, localSide, name], message };
    }
  }
}

/** Returns whether the local side of a rule can select only endpoints of its policy, whichever pods exist. */
function narrowsPolicy(policy: PolicyView, side: JsonObject): boolean {
  const isClusterWide = policy.key.namespace === "" && !isSet(policy.spec["namespaceSelector"]);
  if (isSet(side["namespaceSelector"]) && !isClusterWide) return false;
  return selectsEveryPod(policy) || (isSet(side["selector"]) && side["selector"] === policy.spec["selector"]);
}
