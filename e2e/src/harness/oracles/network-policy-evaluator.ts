/**
 * Evaluates Kubernetes NetworkPolicies between pods, straight from the API reference:
 * https://kubernetes.io/docs/reference/kubernetes-api/policy-resources/network-policy-v1/
 *
 * This is the oracle for Bulrush's converters, selectors and address handling, so it must import none of them.
 */
import { BlockList, isIPv4 } from "node:net";

export type Labels = Readonly<Record<string, string>>;

export type Requirement =
  | { readonly key: string; readonly operator: "In" | "NotIn"; readonly values: readonly string[] }
  | { readonly key: string; readonly operator: "Exists" | "DoesNotExist" };

export interface Selector {
  readonly matchLabels?: Labels;
  readonly matchExpressions?: readonly Requirement[];
}

export interface Peer {
  readonly podSelector?: Selector;
  readonly namespaceSelector?: Selector;
  readonly ipBlock?: { readonly cidr: string; readonly except?: readonly string[] };
}

/** A destination port of a connection. */
export interface Port {
  readonly protocol: "TCP" | "UDP" | "SCTP";
  readonly port: number;
}

export interface PolicyPort {
  readonly protocol?: Port["protocol"];
  readonly port?: number | string;
  readonly endPort?: number;
}

export type PolicyType = "Ingress" | "Egress";

export interface PolicySpec {
  readonly podSelector: Selector;
  readonly policyTypes?: readonly PolicyType[];
  readonly ingress?: readonly { readonly from?: readonly Peer[]; readonly ports?: readonly PolicyPort[] }[];
  readonly egress?: readonly { readonly to?: readonly Peer[]; readonly ports?: readonly PolicyPort[] }[];
}

interface Policy {
  readonly namespace: string;
  readonly name: string;
  readonly spec: PolicySpec;
}

export interface Pod {
  readonly namespace: string;
  readonly name: string;
  readonly labels: Labels;
  /** The pod's IPv4 address. */
  readonly ip: string;
  /** The container ports, with the names that this pod gives them. */
  readonly ports: readonly (Port & { readonly name?: string })[];
}

export interface ClusterState {
  /** The labels of each namespace, without the name label that the API server adds. */
  readonly namespaces: Readonly<Record<string, Labels>>;
  readonly pods: readonly Pod[];
  readonly policies: readonly Policy[];
}

/** Returns whether `source` may connect to a port of another pod. Both pods' policies must allow it. */
export function isAllowed(state: ClusterState, source: Pod, destination: Pod, port: Port): boolean {
  const allows = (direction: PolicyType, subject: Pod, other: Pod): boolean => {
    const isolating = state.policies.filter(
      ({ namespace, spec }) =>
        namespace === subject.namespace &&
        selects(spec.podSelector, subject.labels) &&
        policyTypesOf(spec).includes(direction),
    );
    // A pod that no policy isolates is open. Otherwise, any rule of any isolating policy can allow the connection.
    const rules = isolating.flatMap(({ spec }) => rulesOf(spec, direction));
    return anyOrEmpty(isolating, () =>
      rules.some(
        ({ peers, ports }) =>
          anyOrEmpty(peers, (peer) => matchesPeer(state, subject.namespace, peer, other)) &&
          anyOrEmpty(ports, (entry) => matchesPort(entry, destination, port)),
      ),
    );
  };
  return allows("Egress", source, destination) && allows("Ingress", destination, source);
}

/** An empty list restricts nothing. The items of any other list are alternatives. */
function anyOrEmpty<T>(list: readonly T[], matches: (item: T) => boolean): boolean {
  return list.length === 0 || list.some(matches);
}

/** By default, every policy affects ingress, and a policy with egress rules also affects egress. */
function policyTypesOf({ policyTypes = [], egress = [] }: PolicySpec): readonly PolicyType[] {
  if (policyTypes.length > 0) return policyTypes;
  return egress.length > 0 ? ["Ingress", "Egress"] : ["Ingress"];
}

function rulesOf({ ingress = [], egress = [] }: PolicySpec, direction: PolicyType) {
  return direction === "Ingress"
    ? ingress.map(({ from = [], ports = [] }) => ({ peers: from, ports }))
    : egress.map(({ to = [], ports = [] }) => ({ peers: to, ports }));
}

function matchesPeer(state: ClusterState, policyNamespace: string, peer: Peer, pod: Pod): boolean {
  const { ipBlock, namespaceSelector, podSelector = {} } = peer;
  if (ipBlock !== undefined) {
    const { cidr, except = [] } = ipBlock;
    return contains(cidr, pod.ip) && !except.some((excluded) => contains(excluded, pod.ip));
  }
  const namespaceLabels = { ...state.namespaces[pod.namespace], "kubernetes.io/metadata.name": pod.namespace };
  const isInNamespace =
    namespaceSelector === undefined ? pod.namespace === policyNamespace : selects(namespaceSelector, namespaceLabels);
  return isInNamespace && selects(podSelector, pod.labels);
}

function contains(cidr: string, ipv4: string): boolean {
  const [network = "", length] = cidr.split("/");
  // BlockList would match an IPv4 address against an IPv6 block by its IPv4-mapped form.
  if (!isIPv4(network)) return false;
  const block = new BlockList();
  block.addSubnet(network, Number(length));
  return block.check(ipv4);
}

/** A port name has the meaning that the destination pod gives it, in both directions. */
function matchesPort({ protocol = "TCP", port, endPort }: PolicyPort, destination: Pod, actual: Port): boolean {
  if (protocol !== actual.protocol) return false;
  if (port === undefined) return true;
  if (typeof port === "number") return port <= actual.port && actual.port <= (endPort ?? port);
  return destination.ports.some((own) => own.name === port && own.protocol === protocol && own.port === actual.port);
}

function selects({ matchLabels = {}, matchExpressions = [] }: Selector, labels: Labels): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every((requirement) => meets(requirement, labels[requirement.key]))
  );
}

/** `value` is undefined if the label is missing. */
function meets(requirement: Requirement, value: string | undefined): boolean {
  switch (requirement.operator) {
    case "In":
      return value !== undefined && requirement.values.includes(value);
    case "NotIn":
      return value === undefined || !requirement.values.includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
  }
}
