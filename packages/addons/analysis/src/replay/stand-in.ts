/** Rebuilds the pods of recorded flows. They may be gone, so a state's own pods only show what a change does to them. */
import { setOrDelete } from "@bulrush/base";
import { isReservedLabel } from "@bulrush/convert";
import {
  type LabelMap,
  NAME_LABEL,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  NAMESPACE_PROFILE_PREFIX,
  ORCHESTRATOR_LABEL,
  sameValue,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { FlowPeer } from "@bulrush/proto/flows";
import { evaluateNode, Op, type SelectorNode } from "@bulrush/selector";
import { NAMESPACE_NAME_LABEL, podOwner, type SelectablePod } from "@bulrush/verdict";

/** The known attributes of one end of a recorded flow. */
export interface StandIn {
  /** Own and inherited. */
  readonly labels: LabelMap;
  /** Labels with these prefixes are unknown, unless `labels` has them. */
  readonly unknownPrefixes: readonly string[];
  /** The named ports, if they are known. */
  readonly ports?: SelectablePod["ports"] | undefined;
  /** Set for a workload that is not a Kubernetes pod. */
  readonly profiles?: readonly string[] | undefined;
}

export const UNKNOWN: StandIn = { labels: new Map(), unknownPrefixes: [""] };

/** A pod before and after a change. */
export interface PodVersions {
  readonly old: WorkloadEndpoint | undefined;
  readonly next: WorkloadEndpoint;
}

/** Returns one pod of each workload in `after`, by `namespace/workload`. Prefers a pod whose labels change. */
export function podVersions(before: readonly Update[], after: readonly Update[]): ReadonlyMap<string, PodVersions> {
  const podsOf = (updates: readonly Update[]): [string, WorkloadEndpoint][] =>
    updates.flatMap(({ key, value }) =>
      key.type === "WorkloadEndpoint" ? [[key.workload, value as WorkloadEndpoint]] : [],
    );
  const ownerOf = (name: string, pod: WorkloadEndpoint): string => podOwner(name, pod.generate_name, pod.labels);
  const byName = new Map(podsOf(before));
  const byOwner = new Map([...byName].map(([name, pod]) => [ownerOf(name, pod), pod]));
  const versions = new Map<string, PodVersions>();
  for (const [name, next] of podsOf(after)) {
    const owner = ownerOf(name, byName.get(name) ?? next);
    const old = byName.get(name) ?? byOwner.get(owner);
    if (!versions.has(owner) || !sameValue(old?.labels, next.labels)) versions.set(owner, { old, next });
  }
  return versions;
}

/**
 * Returns a recorded workload or hidden peer, with the differences between `old` and `next` applied.
 *
 * @param inherited Returns the labels of a profile of the state, which replace the recorded ones.
 */
export function standInOf(
  peer: FlowPeer,
  { old, next }: Partial<PodVersions>,
  inherited: (profile: string) => LabelMap | undefined,
): StandIn {
  const { namespace = "", namespaceLabels } = peer;
  const labels = new Map(Object.entries(peer.labels ?? {}).filter(([name]) => !isReservedLabel(name)));
  const orchestrator = next?.labels.get(ORCHESTRATOR_LABEL) ?? "k8s";
  labels.set(NAMESPACE_LABEL, namespace).set(ORCHESTRATOR_LABEL, orchestrator);
  setOrDelete(labels, SERVICE_ACCOUNT_LABEL, peer.serviceAccount);
  for (const name of [...(old?.labels.keys() ?? []), ...(next?.labels.keys() ?? [])])
    if (old?.labels.get(name) !== next?.labels.get(name)) setOrDelete(labels, name, next?.labels.get(name));

  const unknownPrefixes: string[] = [];
  const inherit = (entries: Iterable<[string, string]> = [], prefix = ""): void => {
    for (const [name, value] of entries) if (!labels.has(prefix + name)) labels.set(prefix + name, value);
  };
  const ports = (sameValue(old?.ports, next?.ports) ? peer.ports : next?.ports) ?? [];
  if (next !== undefined && next.profile_ids[0] !== NAMESPACE_PROFILE_PREFIX + namespace) {
    for (const profile of next.profile_ids) inherit(inherited(profile));
    return { labels, unknownPrefixes, ports, profiles: next.profile_ids };
  }
  const ofNamespace = inherited(NAMESPACE_PROFILE_PREFIX + namespace);
  const recorded = { ...namespaceLabels, [NAME_LABEL]: namespace, [NAMESPACE_NAME_LABEL]: namespace };
  if (ofNamespace) inherit(ofNamespace);
  else inherit(Object.entries(recorded), NAMESPACE_LABEL_PREFIX);
  if (!ofNamespace && !namespaceLabels) unknownPrefixes.push(NAMESPACE_LABEL_PREFIX);

  const account = labels.get(SERVICE_ACCOUNT_LABEL);
  if (account !== undefined) {
    const ofAccount = inherited(`${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespace}.${account}`);
    inherit(ofAccount ?? [[SERVICE_ACCOUNT_LABEL_PREFIX + NAME_LABEL, account]]);
    if (!ofAccount) unknownPrefixes.push(SERVICE_ACCOUNT_LABEL_PREFIX);
  }
  // A hidden peer has no recorded labels, and neither has a static pod without a mirror.
  return peer.labels === undefined ? { ...UNKNOWN, labels } : { labels, unknownPrefixes, ports };
}

/** Evaluates a selector. Returns undefined if the result depends on an unknown label. */
export function selects(node: SelectorNode, standIn: StandIn): boolean | undefined {
  const { labels, unknownPrefixes } = standIn;
  if (unknownPrefixes.length === 0 || node.op === Op.all || node.op === Op.global) return evaluateNode(node, labels);
  if (node.op === Op.not) {
    const result = selects(node.operands[0], standIn);
    return result === undefined ? undefined : !result;
  }
  if (node.op === Op.and || node.op === Op.or) {
    const results = node.operands.map((operand) => selects(operand, standIn));
    const decisive = node.op === Op.or;
    if (results.includes(decisive)) return decisive;
    return results.includes(undefined) ? undefined : !decisive;
  }
  const label = "label" in node ? node.label : "";
  const isUnknown = !labels.has(label) && unknownPrefixes.some((prefix) => label.startsWith(prefix));
  return isUnknown ? undefined : evaluateNode(node, labels);
}
