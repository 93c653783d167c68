import { assert, printable } from "@bulrush/base";
import { namespaceSelectorText } from "@bulrush/convert";
import { formatCidr } from "@bulrush/ip";
import { formatCompactYaml, type YamlBlock } from "@bulrush/kube/yaml";
import { CALICO_V3, type Resource, sameValue } from "@bulrush/model";
import { type Direction, NAMESPACE_NAME_LABEL } from "@bulrush/verdict";
import { DENY_ALL_ANNOTATION } from "../lint/checks/rules.ts";
import { DIRECTIONS, listOf } from "../lint/policy-view.ts";
import { objectAt } from "../repository/object-at.ts";
import { API_SERVER, type Peers, REVIEWS, type Rule, type Traffic } from "./rules.ts";
import type { Term } from "./workloads.ts";

const TYPES = { ingress: "Ingress", egress: "Egress" } as const;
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
  readonly rules: readonly Rule[];
  /** The rules of a first draft. The API server stores no comments, so an existing rule gets that of its equal. */
  readonly known?: readonly Rule[];
  /** The applied draft to which the rules are added. Its own rules, selector and other fields are kept. */
  readonly existing?: Resource | undefined;
}

/** Returns the field of a policy's spec that selects its pods. */
export function selectorField({ kind, selector }: Pick<DraftPolicy, "kind" | "selector">): [string, unknown] {
  return kind === "calico" ? ["selector", calicoSelector(selector)] : ["podSelector", labelSelector(selector)];
}

/** Formats a policy as a YAML document with comments. */
export function policyYaml(policy: DraftPolicy, namespace: string): string {
  const { kind, name, isolates, rules, known = [], existing } = policy;
  const blocks = new Map<unknown, YamlBlock>();
  const block = <T>(value: T, comments: YamlBlock = {}): T => {
    blocks.set(value, comments);
    return value;
  };
  const [typesField, specsOf] = kind === "calico" ? ["types", calicoRules] : ["policyTypes", kubernetesRules];
  const { ingress: _ingress, egress: _egress, ...kept } = objectAt(existing?.spec);
  const sections = DIRECTIONS.flatMap((direction) => {
    const own = (rule: Rule): boolean => rule.direction === direction;
    const old = listOf(existing?.spec, direction).map((spec) =>
      block(
        spec,
        commentsOf(known.filter(own).find((rule) => specsOf(rule, namespace).some((each) => sameValue(each, spec)))),
      ),
    );
    const added = rules
      .filter(own)
      .flatMap((rule) => specsOf(rule, namespace).map((spec, i) => block(spec, i === 0 ? commentsOf(rule) : {})));
    const isType = existing ? listOf(kept, typesField).includes(TYPES[direction]) : isolates.includes(direction);
    return isType || added.length > 0 ? { direction, specs: [...old, ...added] } : [];
  });
  const peers = sections.flatMap(({ specs }) => specs.flatMap((spec) => [listOf(spec, "from"), listOf(spec, "to")]));
  for (const list of peers) if (list.length > 1) block(list);
  const { open = [], closed = [] } = Object.groupBy(sections, ({ specs }) => (specs.length > 0 ? "open" : "closed"));
  const annotations = Object.entries(existing?.metadata.annotations ?? {}).filter(
    ([key]) => !OF_STORED_OBJECT.test(key) && key !== DENY_ALL_ANNOTATION,
  );
  // Only a policy that has rules needs the annotation to pass `validate`.
  if (closed[0] && open[0]) annotations.push([DENY_ALL_ANNOTATION, TYPES[closed[0].direction]]);
  const labels = { ...existing?.metadata.labels, [DRAFT_LABEL.key]: DRAFT_LABEL.value };
  const resource = {
    apiVersion: kind === "calico" ? CALICO_V3 : "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: block({ name, namespace, labels, annotations: annotations[0] && Object.fromEntries(annotations) }),
    spec: block({
      ...(existing ? kept : Object.fromEntries([selectorField(policy)])),
      [typesField]: sections.map(({ direction }) => TYPES[direction]),
      ...Object.fromEntries(open.map(({ direction, specs }) => [direction, block(specs)])),
    }),
  };
  return formatCompactYaml(block(resource, { before: [printable(policy.comment)] }), blocks);
}

function commentsOf(rule: Rule | undefined): YamlBlock {
  if (rule === undefined) return {};
  const beside = printable(`${rule.direction === "ingress" ? "From" : "To"} ${rule.comment}`);
  return { before: rule.reviews.map((key) => `Review: ${REVIEWS[key]}.`), beside };
}

function kubernetesRules({ peers, traffic, direction }: Rule, own: string): object[] {
  const ports = traffic.map(({ protocol, port, endPort }) => ({
    protocol: protocol.toUpperCase(),
    port,
    ...(endPort && { endPort }),
  }));
  return [
    "anyone" in peers ? { ports } : { ports, [direction === "ingress" ? "from" : "to"]: kubernetesPeers(peers, own) },
  ];
}

function kubernetesPeers(peers: Exclude<Peers, { anyone: true }>, own: string): object[] {
  assert(!("name" in peers), "A Kubernetes NetworkPolicy cannot name a peer");
  if ("anyPod" in peers) return [{ namespaceSelector: {} }];
  if ("blocks" in peers)
    return peers.blocks.map(({ cidr, except }) => ({
      ipBlock: { cidr: formatCidr(cidr), ...(except && { except: except.map(formatCidr) }) },
    }));
  return peers.selectors.map((terms) => ({
    ...(peers.namespace !== own && { namespaceSelector: { matchLabels: { [NAMESPACE_NAME_LABEL]: peers.namespace } } }),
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
function calicoRules({ peers, traffic, direction }: Rule, own: string): object[] {
  const groups = Map.groupBy(traffic, ({ protocol, icmpType }) => `${protocol} ${icmpType}`);
  return [...groups.values()].flatMap((group) => {
    const { protocol: name, icmpType: type } = group[0] as Traffic;
    const protocol = CALICO_PROTOCOLS.find((known) => known.toLowerCase() === name) ?? Number(name);
    const ports = group.flatMap(({ port, endPort }) => (endPort === undefined ? (port ?? []) : `${port}:${endPort}`));
    const side = (key: string, entity: object): object => (Object.keys(entity).length === 0 ? {} : { [key]: entity });
    return calicoPeers(peers, own).map((peer) => ({
      action: "Allow",
      protocol,
      ...(type !== undefined && { icmp: { type } }),
      ...side("source", direction === "ingress" ? peer : {}),
      // A Service has its own ports.
      ...side("destination", {
        ...(direction === "egress" && peer),
        ...(ports[0] && !("services" in peer) && { ports }),
      }),
    }));
  });
}

function calicoPeers(peers: Peers, own: string): object[] {
  if ("anyone" in peers) return [{}];
  if ("anyPod" in peers) return [{ namespaceSelector: "all()" }];
  if ("name" in peers)
    return [
      peers.name === API_SERVER
        ? { services: { name: "kubernetes", namespace: "default" } }
        : { domains: [peers.name] },
    ];
  if ("blocks" in peers)
    return [...Map.groupBy(peers.blocks, ({ except }) => except)].map(([except, blocks]) => ({
      nets: blocks.map(({ cidr }) => formatCidr(cidr)),
      ...(except && { notNets: except.map(formatCidr) }),
    }));
  const namespaceSelector = calicoSelector([{ key: NAMESPACE_NAME_LABEL, values: [peers.namespace] }]);
  const selector = peers.selectors.map(calicoSelector).join(" || ");
  return [{ ...(peers.namespace !== own && { namespaceSelector }), selector }];
}

function calicoSelector(terms: readonly Term[]): string {
  return namespaceSelectorText(labelSelector(terms));
}
