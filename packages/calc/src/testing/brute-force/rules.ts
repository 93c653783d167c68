import type { Policy, Port, Protocol, Rule } from "@bulrush/model";
import type { DataplaneRule, PortRange, RuleProtocol } from "@bulrush/proto";
import type { Contents } from "./contents.ts";
import { itemsOf } from "./items.ts";
import { naiveMatch } from "./naive-selector.ts";
import { type SetSpec, setId } from "./sets.ts";

/** A rule's source or destination conditions, with selectors, named ports and services expressed as IP sets. */
interface Side {
  readonly nets: readonly string[];
  readonly notNets: readonly string[];
  readonly ports: readonly PortRange[];
  readonly notPorts: readonly PortRange[];
  /** IP sets that must all contain the address. */
  readonly sets: readonly SetSpec[];
  /** IP sets that must not contain the address. */
  readonly notSets: readonly SetSpec[];
  /** Named port IP sets. A packet must match one of these sets or one of the numeric `ports`. */
  readonly namedPorts: readonly SetSpec[];
  readonly notNamedPorts: readonly SetSpec[];
  /** Service IP sets that must all match. */
  readonly services: readonly SetSpec[];
}

/** The host whose workloads are the only ones that an allow rule admits as its source, or as its destination. */
export interface Hosts {
  readonly src?: string;
  readonly dst?: string;
}

export function sideOf(rule: Rule, side: "src" | "dst", hosts: Hosts = {}): Side {
  const localHost = actionOf(rule) === "allow" ? hosts[side] : undefined;
  const positive = rule[`${side}_selector`] ?? "";
  const negative = rule[`!${side}_selector`] ?? "";
  let selector = positive;
  // A positive and a negated selector are combined into one IP set.
  if (positive !== "" && negative !== "") selector = `(${positive}) && (!(${negative}))`;
  const named = (ports: readonly Port[] | undefined, host?: string): SetSpec[] =>
    (ports ?? []).filter(isNamed).map((port) => ({
      kind: "named-port",
      selector: selector === "" ? "all()" : selector,
      protocol: namedPortProtocol(rule.protocol),
      port,
      host,
    }));
  const ports = numeric(rule[`${side}_ports`]);
  const namedPorts = named(rule[`${side}_ports`], localHost);
  // Named port sets already contain only the endpoints that match the selector.
  const hasSet = selector !== "" && (namedPorts.length === 0 || ports.length > 0);
  const service = rule[`${side}_service`] ?? "";
  const serviceSpec: SetSpec = {
    kind: "service",
    service: `${rule[`${side}_service_ns`] ?? ""}/${service}`,
    withPorts: side === "dst",
  };
  const nodes = side === "dst" ? (rule.dst_node_selector ?? "") : "";
  return {
    nets: combineNets(rule[`${side}_nets`], rule[`${side}_net`]),
    notNets: combineNets(rule[`!${side}_nets`], rule[`!${side}_net`]),
    ports,
    notPorts: numeric(rule[`!${side}_ports`]),
    sets: [
      ...(hasSet ? [{ kind: "selector", selector, host: localHost } as const] : []),
      ...(nodes === "" ? [] : [{ kind: "node", selector: nodes } as const]),
    ],
    notSets: positive === "" && negative !== "" ? [{ kind: "selector", selector: negative }] : [],
    namedPorts,
    notNamedPorts: named(rule[`!${side}_ports`]),
    services: service === "" ? [] : [serviceSpec],
  };
}

/** Returns the IP sets that a rule references. */
export function setsOf(rule: Rule, hosts: Hosts): SetSpec[] {
  return [sideOf(rule, "src", hosts), sideOf(rule, "dst", hosts)].flatMap((side) => [
    ...side.sets,
    ...side.notSets,
    ...side.namedPorts,
    ...side.notNamedPorts,
    ...side.services,
  ]);
}

/** Returns a policy's egress rules, in which allow rules have the domain names of the network sets that they select. */
export function withSetDomains(contents: Contents, policy: Policy): readonly Rule[] {
  return policy.outbound_rules.map((rule) => {
    const [set, ...others] = sideOf(rule, "dst").sets;
    if (actionOf(rule) !== "allow" || policy.untracked || policy.pre_dnat) return rule;
    if (set?.kind !== "selector" || others.length > 0) return rule;
    const domains = itemsOf(contents).flatMap(({ labels, domains = [] }) =>
      domains.length > 0 && naiveMatch(set.selector, labels) ? domains : [],
    );
    return domains.length === 0 ? rule : { ...rule, dst_domains: [...new Set(domains)].sort() };
  });
}

/** Returns the expected dataplane rule without its ID. Use `plainRule` to remove its empty fields. */
export function expectedRule(rule: Rule, hosts: Hosts): object {
  const src = sideOf(rule, "src", hosts);
  const dst = sideOf(rule, "dst", hosts);
  const out: Omit<DataplaneRule, "rule_id"> = {
    action: actionOf(rule),
    ip_version: ipVersionOf(rule),
    ...protocolField("protocol", rule.protocol),
    ...protocolField("not_protocol", rule["!protocol"]),
    src_net: src.nets,
    src_ports: src.ports,
    dst_net: dst.nets,
    dst_domains: rule.dst_domains ?? [],
    dst_ports: dst.ports,
    ...icmpField("icmp", rule.icmp_type, rule.icmp_code),
    ...icmpField("not_icmp", rule["!icmp_type"], rule["!icmp_code"]),
    src_ip_set_ids: ids([...src.sets, ...src.services]),
    dst_ip_set_ids: ids(dst.sets),
    src_named_port_ip_set_ids: ids(src.namedPorts),
    dst_named_port_ip_set_ids: ids(dst.namedPorts),
    dst_ip_port_set_ids: ids(dst.services),
    not_src_net: src.notNets,
    not_src_ports: src.notPorts,
    not_dst_net: dst.notNets,
    not_dst_ports: dst.notPorts,
    not_src_ip_set_ids: ids(src.notSets),
    not_dst_ip_set_ids: ids(dst.notSets),
    not_src_named_port_ip_set_ids: ids(src.notNamedPorts),
    not_dst_named_port_ip_set_ids: ids(dst.notNamedPorts),
    original_src_selector: rule.orig_src_selector ?? "",
    original_dst_selector: rule.orig_dst_selector ?? "",
    original_src_namespace_selector: rule.orig_src_namespace_selector ?? "",
    original_dst_namespace_selector: rule.orig_dst_namespace_selector ?? "",
    original_not_src_selector: rule.orig_not_src_selector ?? "",
    original_not_dst_selector: rule.orig_not_dst_selector ?? "",
    ...accounts("src", rule.orig_src_service_acct_selector, rule.orig_src_service_acct_names),
    ...accounts("dst", rule.orig_dst_service_acct_selector, rule.orig_dst_service_acct_names),
    original_src_service: rule.src_service ?? "",
    original_src_service_namespace: src.services.length === 0 ? "" : (rule.src_service_ns ?? ""),
    original_dst_service: rule.dst_service ?? "",
    original_dst_service_namespace: dst.services.length === 0 ? "" : (rule.dst_service_ns ?? ""),
    ...(rule.http && { http_match: { methods: rule.http.methods ?? [], paths: rule.http.paths ?? [] } }),
    ...(rule.metadata?.annotations && { metadata: { annotations: rule.metadata.annotations } }),
  };
  return out;
}

export function actionOf({ action = "" }: Rule): DataplaneRule["action"] {
  if (action === "") return "allow";
  return action === "next-tier" ? "pass" : action;
}

/** Returns the rule's explicit IP version, or the version that its protocol implies. */
export function ipVersionOf(rule: Rule): DataplaneRule["ip_version"] {
  if (rule.ip_version !== undefined) return rule.ip_version;
  if (rule.protocol === "icmp") return 4;
  return rule.protocol === "icmpv6" ? 6 : "ANY";
}

function isNamed(port: Port): port is string {
  return typeof port === "string" && !/^[0-9]+(?::[0-9]+)?$/.test(port);
}

function numeric(ports: readonly Port[] | undefined): PortRange[] {
  return (ports ?? [])
    .filter((port) => !isNamed(port))
    .map((port) => {
      const [first = "", last = first] = String(port).split(":");
      return { first: Number(first), last: Number(last) };
    });
}

/** Returns the protocol used to resolve a rule's named ports. */
function namedPortProtocol(protocol: Protocol | undefined): string {
  if (protocol === undefined) return "any";
  if (protocol === "udp" || protocol === 17) return "udp";
  return protocol === "sctp" || protocol === 132 ? "sctp" : "tcp";
}

function combineNets(nets: readonly string[] | undefined, net: string | undefined): string[] {
  return [...(nets ?? []), ...(net === undefined || net === "" ? [] : [net])];
}

function ids(specs: readonly SetSpec[]): string[] {
  return [...new Set(specs.map(setId))].sort();
}

function protocolField<N extends string>(name: N, protocol: Protocol | undefined): Partial<Record<N, RuleProtocol>> {
  if (protocol === undefined) return {};
  return { [name]: typeof protocol === "number" ? { number: protocol } : { name: protocol } } as Record<
    N,
    RuleProtocol
  >;
}

function icmpField<N extends string>(
  name: N,
  type: number | undefined,
  code: number | undefined,
): Partial<Record<N, { type: number; code?: number }>> {
  if (type === undefined) return {};
  return { [name]: { type, ...(code !== undefined && { code }) } } as Record<N, { type: number; code?: number }>;
}

function accounts<S extends "src" | "dst">(
  side: S,
  selector: string | undefined,
  names: readonly string[] | undefined,
): object {
  if ((selector ?? "") === "" && (names ?? []).length === 0) return {};
  return { [`${side}_service_account_match`]: { selector: selector ?? "", names: names ?? [] } };
}
