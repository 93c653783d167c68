import { assert, printable } from "@bulrush/base";
import { formatCidr } from "@bulrush/ip";
import { formatInlineYaml as inline } from "@bulrush/kube/yaml";
import { isObject, type Resource } from "@bulrush/model";
import { type Direction, NAMESPACE_NAME_LABEL } from "@bulrush/verdict";
import { DENY_ALL_ANNOTATION } from "../lint/checks/rules.ts";
import { listOf } from "../lint/policy-view.ts";
import { objectAt } from "../repository/object-at.ts";
import { type Peers, REVIEWS, type Rule, type Traffic } from "./rules.ts";
import type { Term } from "./workloads.ts";

const TYPES = { ingress: "Ingress", egress: "Egress" } as const;
const CALICO_PROTOCOLS = ["TCP", "UDP", "SCTP", "ICMP", "ICMPv6", "UDPLite"];

/** Marks a policy as a draft, which a later draft may extend. */
export const DRAFT_LABEL = { key: "app.kubernetes.io/created-by", value: "bulrush-suggest" } as const;
/** Annotations that describe the stored object, such as its deadline, and not the policy. */
const OF_STORED_OBJECT = /^(?:bulrush\.io|projectcalico\.org|kubectl\.kubernetes\.io)\//;

export type DraftRule = Rule & { readonly direction: Direction };

/** A NetworkPolicy of networking.k8s.io or of projectcalico.org. */
export interface DraftPolicy {
  readonly kind: "kubernetes" | "calico";
  readonly name: string;
  readonly comment: string;
  readonly selector: readonly Term[];
  /** Set if the policy also denies the directions for which it has no rules. */
  readonly isolates: boolean;
  readonly rules: readonly DraftRule[];
  /** The applied draft to which the rules are added. Its own rules, selector and other fields are kept. */
  readonly existing?: Resource | undefined;
}

/** Returns the field of a policy's spec that selects its pods. */
export function selectorField({ kind, selector }: Pick<DraftPolicy, "kind" | "selector">): [string, unknown] {
  return kind === "calico" ? ["selector", calicoSelector(selector)] : ["podSelector", labelSelector(selector)];
}

/** Formats a policy as a YAML document with comments. */
export function policyYaml(policy: DraftPolicy, namespace: string): string {
  const { kind, name, isolates, rules, existing } = policy;
  const isCalico = kind === "calico";
  const typesField = isCalico ? "types" : "policyTypes";
  const { ingress: _ingress, egress: _egress, ...kept } = objectAt(existing?.spec);
  const sections = (["ingress", "egress"] as const).flatMap((direction) => {
    const added = rules.filter((rule) => rule.direction === direction);
    const lines = [
      ...listOf(existing?.spec, direction)
        .filter(isObject)
        .flatMap((rule) => item(fields(rule))),
      ...added.flatMap((rule) => ruleLines(rule, isCalico, namespace)),
    ];
    const isType = existing ? listOf(kept, typesField).includes(TYPES[direction]) : isolates;
    return isType || added.length > 0 ? { direction, lines } : [];
  });
  const closed = sections.flatMap(({ direction, lines }) => (lines.length === 0 ? TYPES[direction] : []));
  const annotations = Object.entries(existing?.metadata.annotations ?? {}).filter(
    ([key]) => !OF_STORED_OBJECT.test(key),
  );
  if (closed.length > 0) annotations.push([DENY_ALL_ANNOTATION, closed.join(",")]);
  const labels = { ...existing?.metadata.labels, [DRAFT_LABEL.key]: DRAFT_LABEL.value };
  const types = sections.map(({ direction }) => TYPES[direction]);
  return [
    comment(policy.comment),
    `apiVersion: ${isCalico ? "projectcalico.org/v3" : "networking.k8s.io/v1"}`,
    "kind: NetworkPolicy",
    "metadata:",
    ...indent(
      fields({
        name,
        namespace,
        labels,
        ...(annotations.length > 0 && { annotations: Object.fromEntries(annotations) }),
      }),
    ),
    "spec:",
    ...indent(fields({ ...(existing ? kept : Object.fromEntries([selectorField(policy)])), [typesField]: types })),
    ...indent(
      sections.flatMap(({ direction, lines }) => (lines.length === 0 ? [] : [`${direction}:`, ...indent(lines)])),
    ),
    "",
  ].join("\n");
}

function ruleLines(rule: DraftRule, isCalico: boolean, namespace: string): string[] {
  const [first, ...rest] = (isCalico ? calicoRules : kubernetesRule)(rule, namespace);
  const peers = comment(`${rule.direction === "ingress" ? "From" : "To"} ${rule.comment}`);
  return [...rule.reviews.map((key) => comment(`Review: ${REVIEWS[key]}.`)), `${first}  ${peers}`, ...rest];
}

function kubernetesRule({ peers, traffic, direction }: DraftRule, own: string): string[] {
  const ports = traffic.map(({ protocol, port, endPort }) => ({ protocol: protocol.toUpperCase(), port, endPort }));
  if ("anyone" in peers) return item(fields({ ports }));
  const key = direction === "ingress" ? "from" : "to";
  const all = kubernetesPeers(peers, own);
  const lines =
    all.length === 1 ? fields({ [key]: all }) : [`${key}:`, ...indent(all.map((peer) => `- ${inline(peer)}`))];
  return item([...fields({ ports }), ...lines]);
}

function kubernetesPeers(peers: Exclude<Peers, { anyone: true }>, own: string): object[] {
  assert(!("domain" in peers), "A Kubernetes NetworkPolicy has no domain names");
  if ("blocks" in peers)
    return peers.blocks.map(({ cidr, except }) => ({
      ipBlock: { cidr: formatCidr(cidr), except: except?.map(formatCidr) },
    }));
  return peers.selectors.map((terms) => ({
    ...(peers.namespace !== own && { namespaceSelector: { matchLabels: { [NAMESPACE_NAME_LABEL]: peers.namespace } } }),
    podSelector: labelSelector(terms),
  }));
}

function labelSelector(terms: readonly Term[]): object {
  const { labels, expressions } = Object.groupBy(terms, ({ values, isNegated }) =>
    values?.length === 1 && !isNegated ? "labels" : "expressions",
  );
  return {
    matchLabels: labels && Object.fromEntries(labels.map(({ key, values }) => [key, values?.[0]])),
    matchExpressions: expressions?.map(({ key, values, isNegated }) => {
      if (values !== undefined) return { key, operator: isNegated ? "NotIn" : "In", values };
      return { key, operator: isNegated ? "DoesNotExist" : "Exists" };
    }),
  };
}

/** A Calico rule has one protocol and ICMP type, and its `notNets` apply to all of its `nets`. */
function calicoRules({ peers, traffic, direction }: DraftRule, own: string): string[] {
  const groups = Map.groupBy(traffic, ({ protocol, icmpType }) => `${protocol} ${icmpType}`);
  return [...groups.values()].flatMap((group) => {
    const { protocol: name, icmpType: type } = group[0] as Traffic;
    const protocol = CALICO_PROTOCOLS.find((known) => known.toLowerCase() === name) ?? Number(name);
    const ports = group.flatMap(({ port, endPort }) => (endPort === undefined ? (port ?? []) : `${port}:${endPort}`));
    const side = (key: string, entity: object): string[] =>
      Object.keys(entity).length === 0 ? [] : fields({ [key]: entity });
    return calicoPeers(peers, own).flatMap((peer) =>
      item([
        ...fields({ action: "Allow", protocol, ...(type !== undefined && { icmp: { type } }) }),
        ...side("source", direction === "ingress" ? peer : {}),
        ...side("destination", { ...(direction === "egress" && peer), ...(ports.length > 0 && { ports }) }),
      ]),
    );
  });
}

function calicoPeers(peers: Peers, own: string): object[] {
  if ("anyone" in peers) return [{}];
  if ("domain" in peers) return [{ domains: [peers.domain] }];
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
  const texts = terms.map(({ key, values, isNegated }) => {
    if (values === undefined) return `${isNegated ? "!" : ""}has(${key})`;
    const list = values.map((value) => `'${value}'`).join(", ");
    if (values.length > 1) return `${key} ${isNegated ? "not in" : "in"} {${list}}`;
    return `${key} ${isNegated ? "!=" : "=="} ${list}`;
  });
  return texts.join(" && ") || "all()";
}

function fields(object: object): string[] {
  return Object.entries(object).map(([key, value]) => `${key}: ${inline(value)}`);
}

function item(lines: readonly string[]): string[] {
  return lines.map((line, i) => `${i === 0 ? "-" : " "} ${line}`);
}

function indent(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}

function comment(text: string): string {
  return `# ${printable(text)}`;
}
