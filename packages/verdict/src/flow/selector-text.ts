// Conversion folds namespace and service account selectors into one selector over labels that no manifest has. These
// functions take such a selector apart again.

import { formatList } from "@bulrush/base";
import type { LabeledItem } from "@bulrush/calc";
import { type Address, formatAddress } from "@bulrush/ip";
import {
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  ORCHESTRATOR_LABEL,
  parseKey,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
} from "@bulrush/model";
import {
  explainMismatch,
  type LabelReader,
  Op,
  Selector,
  type SelectorNode,
  tryParseSelectorCached,
} from "@bulrush/selector";

/** The label in which Kubernetes gives every namespace its name. */
export const NAMESPACE_NAME_LABEL = "kubernetes.io/metadata.name";
const NAMESPACE_NAMES = [NAMESPACE_LABEL, NAMESPACE_LABEL_PREFIX + NAMESPACE_NAME_LABEL];

/**
 * Names the item that has `address`: "namespace/pod", "host endpoint node/name", "network set name" or "node name". A
 * peer group has no pod names, so its member is "pod 10.0.0.1 (namespace shop)".
 */
export function itemName({ path, labels }: LabeledItem, address: Address): string {
  const key = parseKey(path);
  if (key?.type === "PeerGroup") {
    const kind = labels.get(ORCHESTRATOR_LABEL) === "k8s" ? "pod" : "workload";
    const namespace = labels.get(NAMESPACE_LABEL);
    return `${kind} ${formatAddress(address)}${namespace === undefined ? "" : ` (namespace ${namespace})`}`;
  }
  if (key?.type === "WorkloadEndpoint") return key.workload;
  if (key?.type === "HostEndpoint") return `host endpoint ${key.hostname}/${key.endpoint}`;
  return key && "name" in key ? `${key.type === "NetworkSet" ? "network set" : "node"} ${key.name}` : path;
}

/** Describes what a converted Kubernetes selector matches: "pods with app=web in namespaces with team=ops". */
export function podsText(selector: string): string {
  return formatAlternatives(selector, (terms) => {
    const { own = [], namespace = [] } = Object.groupBy(terms, (term) => scopeOf(labelOf(term)));
    const named = namespace.find((term) => term.op === Op.equal && NAMESPACE_NAMES.includes(term.label));
    const labels = withLabels(namespace.filter((term) => term !== named && labelOf(term) !== NAMESPACE_LABEL));
    const where = named?.op === Op.equal ? `namespace ${named.value}` : labels === "" ? "any namespace" : "namespaces";
    return `${own.length === 0 ? "all pods" : `pods${withLabels(own)}`} in ${where}${labels}`;
  });
}

/** Describes what a converted node selector matches: "nodes with zone=a". */
export function nodesText(selector: string): string {
  return formatAlternatives(selector, (terms) => (terms.length === 0 ? "all nodes" : `nodes${withLabels(terms)}`));
}

/**
 * States the labels of `name` that keep it from matching the selectors, such as "shop/guest has app=guest" and
 * "namespace shop has no label team". Returns nothing for a selector that matches.
 */
export function labelFacts(selectors: readonly string[], name: string, labels: LabelReader): string[] {
  const names = new Set(
    selectors.flatMap((selector) => mismatches(selector, labels)).flatMap(({ label }) => label ?? []),
  );
  const facts = [...names].map((label) => labelFact(label, name, labels));
  return [...Map.groupBy(facts, ([subject]) => subject)].map(
    ([subject, list]) => `${subject} ${[...new Set(list.map(([, fact]) => fact))].join(" and ")}`,
  );
}

/** Lists the terms of a Calico selector that the labels do not satisfy. Returns "" if the selector matches. */
export function mismatchText(selector: string, labels: LabelReader): string {
  const reasons = mismatches(selector, labels).map(({ label = "", message }) =>
    scopeOf(label) === "own" ? message : labelFact(label, "it", labels).join(" "),
  );
  return [...new Set(reasons)].join("; ");
}

/** Returns the object whose manifest has a label or, for the labels that conversion adds, implies it. */
export function scopeOf(label: string): "own" | "namespace" | "account" | "orchestrator" {
  if (label === NAMESPACE_LABEL || label.startsWith(NAMESPACE_LABEL_PREFIX)) return "namespace";
  if (label === SERVICE_ACCOUNT_LABEL || label.startsWith(SERVICE_ACCOUNT_LABEL_PREFIX)) return "account";
  return label === ORCHESTRATOR_LABEL ? "orchestrator" : "own";
}

function labelFact(label: string, name: string, labels: LabelReader): readonly [subject: string, fact: string] {
  const value = labels.get(label);
  const scope = scopeOf(label);
  const namespace = labels.get(NAMESPACE_LABEL);
  const account = labels.get(SERVICE_ACCOUNT_LABEL);
  if (scope === "orchestrator") return [name, value === "k8s" ? "is a pod" : "is not a pod"];
  if (scope === "namespace" && namespace === undefined) return [name, "is in no namespace"];
  if (scope === "account" && account === undefined) return [name, "has no service account"];
  if (NAMESPACE_NAMES.includes(label) && value !== undefined) return [name, `is in namespace ${value}`];
  if (label === SERVICE_ACCOUNT_LABEL) return [name, `has service account ${value}`];
  const subject = { own: name, namespace: `namespace ${namespace}`, account: `service account ${account}` }[scope];
  return [subject, value === undefined ? `has no label ${written(label)}` : `has ${written(label)}=${value}`];
}

function mismatches(selector: string, labels: LabelReader): ReturnType<typeof explainMismatch> {
  const parsed = tryParseSelectorCached(selector);
  return parsed.ok ? explainMismatch(parsed.selector, labels) : [];
}

function formatAlternatives(selector: string, format: (terms: readonly SelectorNode[]) => string): string {
  const parsed = tryParseSelectorCached(selector);
  return parsed.ok ? formatList(alternatives(parsed.selector.root).map(format)) : selector;
}

/** Expands a selector to alternative lists of terms. A converted Kubernetes selector has at most one `||` group. */
function alternatives(node: SelectorNode): (readonly SelectorNode[])[] {
  if (node.op === Op.or) return node.operands.flatMap(alternatives);
  if (node.op !== Op.and) return [node.op === Op.all ? [] : [node]];
  const operands = node.operands.map(alternatives);
  const common = operands.filter(({ length }) => length === 1).flat(2);
  return (operands.find(({ length }) => length > 1) ?? [[]]).map((terms) => [...common, ...terms]);
}

function withLabels(terms: readonly SelectorNode[]): string {
  return terms.length === 0 ? "" : ` with ${terms.map(termText).join(",")}`;
}

/** Formats a term in the syntax of `kubectl --selector`. */
function termText(term: SelectorNode): string {
  const label = written(labelOf(term));
  if (term.op === Op.equal) return `${label}=${term.value}`;
  if (term.op === Op.in || term.op === Op.notIn)
    return `${label} ${term.op === Op.in ? "in" : "notin"} (${[...term.values].join(",")})`;
  if (term.op === Op.has) return `label ${label}`;
  return term.op === Op.not && term.operands[0].op === Op.has ? `no label ${label}` : new Selector(term).text;
}

function labelOf(term: SelectorNode): string {
  return term.op === Op.not ? labelOf(term.operands[0]) : "label" in term ? term.label : "";
}

function written(label: string): string {
  const prefix = [NAMESPACE_LABEL_PREFIX, SERVICE_ACCOUNT_LABEL_PREFIX].find((start) => label.startsWith(start));
  return label.slice(prefix?.length);
}
