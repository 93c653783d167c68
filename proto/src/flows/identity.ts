/** A workload's identity, which is the same across replicas, rollouts and runs. The flow record and drafts share it. */
import { compareStrings } from "@bulrush/base";
import type { FlowPeer, RecordedFlow } from "./schemas.ts";

type Label = readonly [name: string, value: string];

const byName = ([a]: Label, [b]: Label): number => compareStrings(a, b);

/** Labels that conventionally identify an application. */
const IDENTITY = /^(?:app|k8s-app|component|app\.kubernetes\.io\/(?:name|instance|component))$/;
/** Labels that differ between the replicas or versions of an application. */
const VOLATILE =
  /(?:hash|uid|pod-name|-index|generation|revision|version|chart|job-name|run[-_]id|\b(?:track|canary|colou?r|slot|commit))$/;
/** Labels that every endpoint inherits from its namespace, service account and orchestrator. */
const INHERITED = /^(?:pcns\.|pcsa\.|projectcalico\.org\/(?:namespace|serviceaccount|orchestrator)$)/;
/** A part of a name that is a number, a version, a suffix from `generateName`, or a hash. */
export const SERIAL: RegExp = /-(?:v?\d+(?:\.\d+)*|[b-df-hj-np-tv-xz24-9]{5,}|(?=[a-f]*\d)[\da-f]{4,})(?=-|$)/g;
/** The pods that have such a label are named after their controller, whose name a person chose. */
export const REVISION: RegExp = /(?:pod-template|controller-revision)-hash$/;

/**
 * Returns whether a label is the same in every replica, version and run of an application. Only its name counts: a value
 * such as "active" may mark a release or a privilege, and a selector without the label would admit more pods.
 */
export function isStableLabel(name: string): boolean {
  return !VOLATILE.test(name) && !INHERITED.test(name);
}

/** Returns whether a label identifies an application by convention, as `app` does. */
export function isIdentityLabel(name: string): boolean {
  return IDENTITY.test(name);
}

/**
 * Returns the subsets of a pod's labels that can select its application in every replica and version, shortest first.
 * Returns none if the pod has no such label.
 */
export function identifyingLabels(labels: readonly Label[]): Label[][] {
  const stable = labels.filter(([name]) => isStableLabel(name));
  const conventional = stable.filter(([name]) => isIdentityLabel(name));
  return [conventional, stable].filter((subset) => subset.length > 0);
}

/** Returns the labels that all replicas and versions of a pod in the same role have, sorted. */
export function stableLabels({ labels = {} }: FlowPeer): Label[] {
  const stable = Object.entries(labels).filter(([name]) => isStableLabel(name));
  return stable.sort(byName);
}

/** Returns a string that is equal for all pods of a workload: its replicas, versions, roles and runs. */
export function workloadIdentity({ kind, namespace, name, labels = {}, serviceAccount }: FlowPeer): string {
  if (kind !== "workload") return JSON.stringify([kind, namespace, name]);
  const [identifying = []] = identifyingLabels(Object.entries(labels));
  const isJob = "job-name" in labels || "batch.kubernetes.io/job-name" in labels;
  // Jobs and an operator's pods have generated names.
  const mayBeGenerated = identifying.length > 0 && !Object.keys(labels).some((label) => REVISION.test(label));
  const baseName = mayBeGenerated ? withoutGeneratedParts(name, isJob) : name;
  identifying.sort(byName);
  return JSON.stringify([kind, namespace, baseName, isJob, serviceAccount, identifying]);
}

/** Removes the {@link SERIAL} parts of a name. A short one such as "-2" may be a person's choice, except in a Job. */
function withoutGeneratedParts(name: string, isJob: boolean): string {
  return name.replace(SERIAL, (part) => (isJob || part.length > 4 ? "" : part));
}

/**
 * Returns a string that is equal for the flows of one connection with one verdict, whichever rule gave it.
 *
 * @param identityOf Returns {@link workloadIdentity}, or a hash of it.
 */
export function connectionKey(flow: RecordedFlow, identityOf: (peer: FlowPeer) => string): string {
  const { direction, ipVersion, protocol, port, icmp, service, domain, decision, loggedBy, unverified } = flow;
  const keyOf = (peer: FlowPeer): string => {
    if (peer.kind !== "node") return identityOf(peer);
    if (!isOwnNode(flow, peer)) return `${peer.name} ${peer.address}`;
    return direction === "egress" ? `(own) ${peer.address}` : "(own)";
  };
  const packet = [ipVersion, protocol, port, icmp?.type, icmp?.code, service?.name ?? service?.address, service?.port];
  const outcome = [decision.verdict, decision.builtIn, loggedBy !== undefined, unverified];
  return JSON.stringify([direction, packet, domain, outcome]) + keyOf(flow.source) + keyOf(flow.destination);
}

/**
 * Returns whether an end of a flow is the node on which the other end runs. Probes and a DNS cache are the same
 * connection on whichever node a pod runs, so such flows are summed across nodes.
 */
export function isOwnNode({ direction, source, destination, node, service }: RecordedFlow, end: FlowPeer): boolean {
  const far = direction === "egress" ? destination : source;
  return end === far && end.kind === "node" && end.name === node && service === undefined;
}

/** Returns a flow, and a copy for each other combination of its ends' label sets. */
export function labelVariants(flow: RecordedFlow): RecordedFlow[] {
  if (!flow.source.otherLabels && !flow.destination.otherLabels) return [flow];
  const variantsOf = ({ otherLabels = [], ...peer }: FlowPeer): FlowPeer[] => [
    peer,
    ...otherLabels.map((labels) => ({ ...peer, labels })),
  ];
  return variantsOf(flow.source).flatMap((source) =>
    variantsOf(flow.destination).map((destination) => ({ ...flow, source, destination })),
  );
}

/** Returns the network of outside peers that were summed, or else the peer's address. */
export function networkOf({ kind, name, address }: FlowPeer): string {
  return kind === "external" && name.includes("/") ? name : address;
}
