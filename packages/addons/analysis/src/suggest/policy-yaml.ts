/** Formats drafted rules as Kubernetes or Calico NetworkPolicies, with comments that tell a reviewer what each is for. */
import { assert, printable } from "@bulrush/base";
import { namespaceSelectorText } from "@bulrush/convert";
import { formatCidr } from "@bulrush/ip";
import { formatCompactYaml, type YamlBlock } from "@bulrush/kube/yaml";
import { CALICO_V3, type Direction, type Resource, sameValue } from "@bulrush/model";
import { NAMESPACE_NAME_LABEL } from "@bulrush/verdict";
import { DENY_ALL_ANNOTATION } from "../lint/checks/rules.ts";
import { DIRECTIONS, listInField } from "../lint/policy-view.ts";
import { objectAt } from "../repository/object-at.ts";
import { API_SERVER, type Peers, REVIEWS, type DraftRule, type DraftTraffic } from "./rules.ts";
import type { Term } from "./workloads.ts";

const TYPES = { ingress: "Ingress", egress: "Egress" } as const;
const TYPES_FIELD = { calico: "types", kubernetes: "policyTypes" } as const;
const CALICO_PROTOCOLS = ["TCP", "UDP", "SCTP", "ICMP", "ICMPv6", "UDPLite"];

/** Marks a policy as a draft, which a later draft may extend. */
export const DRAFT_LABEL = { key: "app.kubernetes.io/created-by", value: "bulrush-suggest" } as const;
/** Annotations that describe the stored object, such as its deadline, and not the policy. */
const OF_STORED_OBJECT =
  /^(?:bulrush\.io\/(?:confirm-by$|previous-|status$|applied-keys$)|projectcalico\.org\/|kubectl\.kubernetes\.io\/)/;

/** A NetworkPolicy of networking.k8s.io or of projectcalico.org. */
export interface DraftPolicy {
  readonly kind: "kubernetes" | "calico";
  readonly name: string;
  readonly comment: string;
  readonly selector: readonly Term[];
  /** The directions that the policy denies even if it has no rules for them. */
  readonly isolates: readonly Direction[];
  readonly rules: readonly DraftRule[];
  /** All rules that a first draft would have. They restore the comments of `existing`, which the API server dropped. */
  readonly known?: readonly DraftRule[];
  /** The applied draft to which the rules are added. Its own rules, selector and other fields are kept. */
  readonly existing?: Resource | undefined;
}

/** Returns the field of a policy's spec that selects its pods. */
export function selectorField({ kind, selector }: Pick<DraftPolicy, "kind" | "selector">): [string, unknown] {
  return kind === "calico" ? ["selector", calicoSelector(selector)] : ["podSelector", labelSelector(selector)];
}

/** The rules of one direction, in the syntax of the policy's kind. Without rules, the direction is denied. */
interface Section {
  readonly direction: Direction;
  readonly specs: readonly unknown[];
}

/** Marks a value to be written in YAML's block style, with the given comments, and returns the value. */
type MarkBlock = <T>(value: T, comments?: YamlBlock) => T;

/** Formats a policy as a YAML document with comments. */
export function policyYaml(policy: DraftPolicy, namespace: string): string {
  const { kind, name, existing } = policy;
  const blocks = new Map<unknown, YamlBlock>();
  const block = <T>(value: T, comments: YamlBlock = {}): T => {
    blocks.set(value, comments);
    return value;
  };
  const sections = DIRECTIONS.flatMap((direction) => sectionOf(policy, direction, namespace, block) ?? []);
  const peerLists = sections
    .flatMap(({ specs }) => specs)
    .flatMap((spec) => [listInField(spec, "from"), listInField(spec, "to")]);
  for (const list of peerLists) {
    // A peer with a namespace selector and a pod selector is too long for one line.
    const longPeers = list.filter((peer) => Object.keys(objectAt(peer)).length > 1);
    for (const peer of longPeers) block(peer);
    if (list.length > 1 || longPeers.length > 0) block(list);
  }
  const { ingress: _ingress, egress: _egress, ...keptFields } = objectAt(existing?.spec);
  const withRules = sections.filter(({ specs }) => specs.length > 0);
  const labels = { ...existing?.metadata.labels, [DRAFT_LABEL.key]: DRAFT_LABEL.value };
  const resource = {
    apiVersion: kind === "calico" ? CALICO_V3 : "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: block({ name, namespace, labels, annotations: annotationsOf(existing, sections) }),
    spec: block({
      ...(existing ? keptFields : Object.fromEntries([selectorField(policy)])),
      [TYPES_FIELD[kind]]: sections.map(({ direction }) => TYPES[direction]),
      ...Object.fromEntries(withRules.map(({ direction, specs }) => [direction, block(specs)])),
    }),
  };
  block(resource, { before: [printable(policy.comment)] });
  return formatCompactYaml(resource, blocks);
}

/** Returns the existing and the new rules of a direction, or undefined if the policy does not apply to it. */
function sectionOf(
  policy: DraftPolicy,
  direction: Direction,
  namespace: string,
  block: MarkBlock,
): Section | undefined {
  const { kind, isolates, rules, known = [], existing } = policy;
  const specsOf = kind === "calico" ? calicoRules : kubernetesRules;
  const knownRules = known.filter((rule) => rule.direction === direction);
  const newRules = rules.filter((rule) => rule.direction === direction);
  const oldSpecs = listInField(existing?.spec, direction).map((spec) => {
    const equalRule = knownRules.find((rule) => specsOf(rule, namespace).some((each) => sameValue(each, spec)));
    return block(spec, commentsOf(equalRule));
  });
  const newSpecs = newRules.flatMap((rule) =>
    specsOf(rule, namespace).map((spec, i) => block(spec, i === 0 ? commentsOf(rule) : {})),
  );
  const existingTypes = listInField(existing?.spec, TYPES_FIELD[kind]);
  const isIsolated = existing ? existingTypes.includes(TYPES[direction]) : isolates.includes(direction);
  if (!isIsolated && newSpecs.length === 0) return undefined;
  return { direction, specs: [...oldSpecs, ...newSpecs] };
}

/** Returns the annotations of a drafted policy, or undefined if it has none. */
function annotationsOf(existing: Resource | undefined, sections: readonly Section[]): object | undefined {
  const annotations = Object.entries(existing?.metadata.annotations ?? {}).filter(
    ([key]) => !OF_STORED_OBJECT.test(key) && key !== DENY_ALL_ANNOTATION,
  );
  const denied = sections.find(({ specs }) => specs.length === 0);
  const hasRules = sections.some(({ specs }) => specs.length > 0);
  // Only a policy that has rules needs the annotation to pass `validate`.
  if (denied && hasRules) annotations.push([DENY_ALL_ANNOTATION, TYPES[denied.direction]]);
  return annotations.length > 0 ? Object.fromEntries(annotations) : undefined;
}

function commentsOf(rule: DraftRule | undefined): YamlBlock {
  if (rule === undefined) return {};
  const beside = printable(`${rule.direction === "ingress" ? "From" : "To"} ${rule.comment}`);
  return { before: rule.reviews.map((key) => `Review: ${REVIEWS[key]}.`), beside };
}

function kubernetesRules({ peers, traffic, direction }: DraftRule, ownNamespace: string): object[] {
  const ports = traffic.map(({ protocol, port, endPort }) => ({
    protocol: protocol.toUpperCase(),
    port,
    ...(endPort && { endPort }),
  }));
  if ("anyone" in peers) return [{ ports }];
  const peersField = direction === "ingress" ? "from" : "to";
  return [{ ports, [peersField]: kubernetesPeers(peers, ownNamespace) }];
}

function kubernetesPeers(peers: Exclude<Peers, { anyone: true }>, ownNamespace: string): object[] {
  assert(!("name" in peers), "A Kubernetes NetworkPolicy cannot name a peer");
  if ("anyPod" in peers) return [{ namespaceSelector: {} }];
  if ("blocks" in peers)
    return peers.blocks.map(({ cidr, except }) => ({
      ipBlock: { cidr: formatCidr(cidr), ...(except && { except: except.map(formatCidr) }) },
    }));
  return peers.selectors.map((terms) => ({
    ...(peers.namespace !== ownNamespace && {
      namespaceSelector: { matchLabels: { [NAMESPACE_NAME_LABEL]: peers.namespace } },
    }),
    podSelector: labelSelector(terms),
  }));
}

function labelSelector(terms: readonly Term[]): object {
  const { labels, others } = Object.groupBy(terms, ({ values, isNegated }) =>
    values?.length === 1 && !isNegated ? "labels" : "others",
  );
  const matchLabels = labels && Object.fromEntries(labels.map(({ key, values }) => [key, values?.[0]]));
  const matchExpressions = others?.map(({ key, values, isNegated }) => {
    if (values !== undefined) return { key, operator: isNegated ? "NotIn" : "In", values };
    return { key, operator: isNegated ? "DoesNotExist" : "Exists" };
  });
  return { ...(matchLabels && { matchLabels }), ...(matchExpressions && { matchExpressions }) };
}

/** A Calico rule has one protocol and ICMP type, and its `notNets` apply to all of its `nets`. */
function calicoRules({ peers, traffic, direction }: DraftRule, ownNamespace: string): object[] {
  const groups = Map.groupBy(traffic, ({ protocol, icmpType }) => `${protocol} ${icmpType}`);
  return [...groups.values()].flatMap((group) => {
    const { protocol: name, icmpType: type } = group[0] as DraftTraffic;
    const protocol = CALICO_PROTOCOLS.find((known) => known.toLowerCase() === name) ?? Number(name);
    const ports = group.flatMap(({ port, endPort }) => (endPort === undefined ? (port ?? []) : `${port}:${endPort}`));
    const common = { action: "Allow", protocol, ...(type !== undefined && { icmp: { type } }) };
    return calicoPeers(peers, ownNamespace).map((peer) => {
      // A Service has its own ports.
      const listsPorts = Boolean(ports[0]) && !("services" in peer);
      const source = direction === "ingress" ? peer : {};
      const destination = { ...(direction === "egress" && peer), ...(listsPorts && { ports }) };
      return { ...common, ...fieldUnlessEmpty("source", source), ...fieldUnlessEmpty("destination", destination) };
    });
  });
}

function fieldUnlessEmpty(field: string, value: object): object {
  return Object.keys(value).length === 0 ? {} : { [field]: value };
}

function calicoPeers(peers: Peers, ownNamespace: string): object[] {
  if ("anyone" in peers) return [{}];
  if ("anyPod" in peers) return [{ namespaceSelector: "all()" }];
  if ("name" in peers) {
    if (peers.name === API_SERVER) return [{ services: { name: "kubernetes", namespace: "default" } }];
    return [{ domains: [peers.name] }];
  }
  if ("blocks" in peers)
    return [...Map.groupBy(peers.blocks, ({ except }) => except)].map(([except, blocks]) => ({
      nets: blocks.map(({ cidr }) => formatCidr(cidr)),
      ...(except && { notNets: except.map(formatCidr) }),
    }));
  const namespaceSelector = calicoSelector([{ key: NAMESPACE_NAME_LABEL, values: [peers.namespace] }]);
  const selector = peers.selectors.map(calicoSelector).join(" || ");
  return [{ ...(peers.namespace !== ownNamespace && { namespaceSelector }), selector }];
}

function calicoSelector(terms: readonly Term[]): string {
  return namespaceSelectorText(labelSelector(terms));
}
