import { assert, printable } from "@bulrush/base";
import { formatCidr } from "@bulrush/ip";
import { formatInlineYaml as inline } from "@bulrush/kube/yaml";
import { type Direction, NAMESPACE_NAME_LABEL } from "@bulrush/verdict";
import { DENY_ALL_ANNOTATION } from "../lint/checks/rules.ts";
import type { Peers, Rule, Traffic } from "./rules.ts";
import type { Term } from "./workloads.ts";

const TYPES = { ingress: "Ingress", egress: "Egress" } as const;
const CALICO_PROTOCOLS = ["TCP", "UDP", "SCTP", "ICMP", "ICMPv6", "UDPLite"];

/** A NetworkPolicy of networking.k8s.io or of projectcalico.org. */
export interface DraftPolicy {
  readonly kind: "kubernetes" | "calico";
  readonly namespace: string;
  readonly name: string;
  readonly comments: readonly string[];
  readonly selector: readonly Term[];
  /** The policy's types, with their rules. */
  readonly directions: readonly { readonly direction: Direction; readonly rules: readonly Rule[] }[];
}

/** Formats a policy as a YAML document with comments. */
export function policyYaml({ kind, namespace, name, comments, selector, directions }: DraftPolicy): string {
  const isCalico = kind === "calico";
  const closed = directions.flatMap(({ direction, rules }) => (rules.length === 0 ? TYPES[direction] : []));
  const sections = directions.flatMap(({ direction, rules }) => {
    if (rules.length === 0) return comment(`No ${direction} needed a rule, so all ${direction} is denied.`);
    const items = rules.flatMap((rule) => [
      comment(`${direction === "ingress" ? "From" : "To"} ${rule.comment}`),
      ...rule.warnings.map((warning) => comment(`Review: ${warning}`)),
      ...(isCalico ? calicoRules : kubernetesRule)(rule, direction, namespace),
    ]);
    return [`${direction}:`, ...indent(items)];
  });
  return [
    ...comments.map(comment),
    `apiVersion: ${isCalico ? "projectcalico.org/v3" : "networking.k8s.io/v1"}`,
    "kind: NetworkPolicy",
    "metadata:",
    ...indent(fields({ name, namespace })),
    ...indent(closed.length === 0 ? [] : fields({ annotations: { [DENY_ALL_ANNOTATION]: closed.join(",") } })),
    "spec:",
    ...indent(fields(isCalico ? { selector: calicoSelector(selector) } : { podSelector: labelSelector(selector) })),
    ...indent(fields({ [isCalico ? "types" : "policyTypes"]: directions.map(({ direction }) => TYPES[direction]) })),
    ...indent(sections),
    "",
  ].join("\n");
}

function kubernetesRule({ peers, traffic }: Rule, direction: Direction, own: string): string[] {
  const ports = traffic.map(({ protocol, port, endPort }) => ({ protocol: protocol.toUpperCase(), port, endPort }));
  return item([
    direction === "ingress" ? "from:" : "to:",
    ...indent(kubernetesPeers(peers, own).flatMap((peer) => item(fields(peer)))),
    "ports:",
    ...indent(ports.map((port) => `- ${inline(port)}`)),
  ]);
}

function kubernetesPeers(peers: Peers, own: string): object[] {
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
function calicoRules({ peers, traffic }: Rule, direction: Direction, own: string): string[] {
  const groups = Map.groupBy(traffic, ({ protocol, icmpType }) => `${protocol} ${icmpType}`);
  return [...groups.values()].flatMap((group) => {
    const { protocol: name, icmpType: type } = group[0] as Traffic;
    const protocol = CALICO_PROTOCOLS.find((known) => known.toLowerCase() === name) ?? Number(name);
    const ports = group.flatMap(({ port, endPort }) => (endPort === undefined ? (port ?? []) : `${port}:${endPort}`));
    const side = (key: string, entity: object): string[] =>
      Object.keys(entity).length === 0 ? [] : [`${key}:`, ...indent(fields(entity))];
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
