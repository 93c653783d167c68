import type { Exhaustive } from "@bulrush/base";
import type { Port, Protocol, Rule } from "@bulrush/model";
import type { DataplaneRule, IcmpMatch, IPVersion, PortRange, RuleProtocol } from "@bulrush/proto";
import {
  ALL_SELECTOR,
  type IpSetSpec,
  type NamedPortProtocol,
  type NamedPortSetSpec,
  nodeSet,
  portProtocol,
  type SelectorSetSpec,
} from "../sets/ip-set-spec.ts";
import type { SpecCache } from "./spec-cache.ts";

/**
 * Maximum number of named ports in a list for which each name gets its own IP set, which other rules can share. A
 * longer list uses one combined IP set.
 */
const MAX_SEPARATE_NAMES = 4;

/** The dataplane has one log prefix, which is a setting, so `log_prefix` is dropped. */
type InputRule = Exhaustive<
  Rule,
  | `${"" | "!"}${"protocol" | "icmp_type" | "icmp_code"}`
  | `${"" | "!"}${"src" | "dst"}_${"net" | "nets" | "selector" | "ports"}`
  | "action, ip_version, src_service, src_service_ns, dst_service, dst_service_ns, dst_domains, dst_node_selector"
  | `orig_${"src" | "dst"}_${"selector" | "namespace_selector" | "service_acct_names" | "service_acct_selector"}`
  | "orig_not_src_selector, orig_not_dst_selector, http.methods, http.paths.*, metadata.annotations, log_prefix"
>;

/** A mutable dataplane rule under construction. */
type Draft = { -readonly [K in keyof Omit<DataplaneRule, "rule_id">]: DataplaneRule[K] };

export interface ScannedRule {
  readonly rule: Omit<DataplaneRule, "rule_id">;
  /** The IP sets that the rule references. */
  readonly sets: readonly IpSetSpec[];
}

/**
 * Converts a datastore rule to a dataplane rule, replacing selectors, named ports and services with IP sets.
 *
 * For the source or destination, a positive and a negated selector are combined into one IP set. A negated selector
 * alone becomes a negated IP set match. A named port becomes a set of (address, port) pairs of the selected endpoints,
 * so the selector's own IP set is omitted if all positive ports are named.
 *
 * @param localSide The side that is this host's endpoint, if any. Its positive sets in an allow rule leave out the
 * workloads of other hosts. Other sets stay complete, so that nothing opens if a pod routes such a workload's traffic.
 */
export function scanRule(rule: InputRule, cache: SpecCache, localSide?: "src" | "dst"): ScannedRule {
  const sets: IpSetSpec[] = [];
  const draft: Draft = { action: actionOf(rule), ip_version: ipVersionOf(rule) };
  if (rule.protocol !== undefined) draft.protocol = ruleProtocol(rule.protocol);
  const icmp = icmpMatch(rule.icmp_type, rule.icmp_code);
  if (icmp !== undefined) draft.icmp = icmp;
  if (rule["!protocol"] !== undefined) draft.not_protocol = ruleProtocol(rule["!protocol"]);
  const notIcmp = icmpMatch(rule["!icmp_type"], rule["!icmp_code"]);
  if (notIcmp !== undefined) draft.not_icmp = notIcmp;

  // With a protocol that has no ports, named ports resolve as for TCP.
  const protocol = rule.protocol === undefined ? "any" : (portProtocol(rule.protocol) ?? "tcp");
  scanSide(draft, sets, cache, protocol, {
    name: "src",
    isLocal: localSide === "src" && draft.action === "allow",
    nets: withSingle(rule.src_nets, rule.src_net),
    selector: rule.src_selector,
    ports: rule.src_ports,
    notNets: withSingle(rule["!src_nets"], rule["!src_net"]),
    notSelector: rule["!src_selector"],
    notPorts: rule["!src_ports"],
  });
  if (rule.src_service) {
    const spec = cache.serviceSet(`${rule.src_service_ns ?? ""}/${rule.src_service}`, false);
    sets.push(spec);
    draft.src_ip_set_ids = [...(draft.src_ip_set_ids ?? []), spec.id];
    draft.original_src_service = rule.src_service;
    if (rule.src_service_ns) draft.original_src_service_namespace = rule.src_service_ns;
  }

  scanSide(draft, sets, cache, protocol, {
    name: "dst",
    isLocal: localSide === "dst" && draft.action === "allow",
    nets: withSingle(rule.dst_nets, rule.dst_net),
    selector: rule.dst_selector,
    ports: rule.dst_ports,
    notNets: withSingle(rule["!dst_nets"], rule["!dst_net"]),
    notSelector: rule["!dst_selector"],
    notPorts: rule["!dst_ports"],
  });
  if (rule.dst_service) {
    const spec = cache.serviceSet(`${rule.dst_service_ns ?? ""}/${rule.dst_service}`, true);
    sets.push(spec);
    draft.dst_ip_port_set_ids = [spec.id];
    draft.original_dst_service = rule.dst_service;
    if (rule.dst_service_ns) draft.original_dst_service_namespace = rule.dst_service_ns;
  }
  if (rule.dst_node_selector) {
    const spec = nodeSet(cache.selector(rule.dst_node_selector));
    sets.push(spec);
    draft.dst_ip_set_ids = [...(draft.dst_ip_set_ids ?? []), spec.id];
  }
  if (rule.dst_domains?.length) draft.dst_domains = rule.dst_domains;
  addOriginals(draft, rule);
  return { rule: draft, sets };
}

interface Side {
  readonly name: "src" | "dst";
  readonly isLocal: boolean;
  readonly nets: readonly string[] | undefined;
  readonly selector: string | undefined;
  readonly ports: readonly Port[] | undefined;
  readonly notNets: readonly string[] | undefined;
  readonly notSelector: string | undefined;
  readonly notPorts: readonly Port[] | undefined;
}

/** Adds the matches on the source or destination to `draft`, and the IP sets that they use to `sets`. */
function scanSide(draft: Draft, sets: IpSetSpec[], cache: SpecCache, protocol: NamedPortProtocol, side: Side): void {
  const { selector: positive, notSelector: negative } = side;
  const ports = splitPorts(side.ports);
  const notPorts = splitPorts(side.notPorts);
  let selectorText: string | undefined;
  if (positive) selectorText = negative ? `(${positive}) && (!(${negative}))` : positive;
  const portSelector = selectorText === undefined ? ALL_SELECTOR : cache.selector(selectorText);
  const use = (whole: SelectorSetSpec | NamedPortSetSpec, isLocal: boolean): string => {
    const spec = isLocal ? cache.localSet(whole) : whole;
    sets.push(spec);
    return spec.id;
  };
  const useNames = (names: readonly string[], isLocal: boolean): string[] =>
    (names.length > MAX_SEPARATE_NAMES ? [names] : names.map((name) => [name])).map((group) =>
      use(cache.namedPortSet(portSelector, protocol, group), isLocal),
    );
  const put = <Field extends keyof Draft>(
    field: Field,
    list: (Draft[Field] & readonly unknown[]) | undefined,
  ): void => {
    if (list?.length) draft[field] = list;
  };
  put(`${side.name}_net`, side.nets);
  put(`not_${side.name}_net`, side.notNets);
  put(`${side.name}_ports`, ports?.ranges);
  put(`not_${side.name}_ports`, notPorts?.ranges);
  put(`${side.name}_named_port_ip_set_ids`, ports && useNames(ports.names, side.isLocal));
  put(`not_${side.name}_named_port_ip_set_ids`, notPorts && useNames(notPorts.names, false));
  // Named port sets already contain only the selected endpoints, which makes the selector's IP set redundant.
  const impliedByPorts = ports !== undefined && ports.names.length > 0 && ports.ranges.length === 0;
  if (selectorText !== undefined && !impliedByPorts)
    put(`${side.name}_ip_set_ids`, [use(cache.selectorSet(selectorText), side.isLocal)]);
  if (negative && !positive) put(`not_${side.name}_ip_set_ids`, [use(cache.selectorSet(negative), false)]);
}

function addOriginals(draft: Draft, rule: Rule): void {
  if (rule.orig_src_selector) draft.original_src_selector = rule.orig_src_selector;
  if (rule.orig_dst_selector) draft.original_dst_selector = rule.orig_dst_selector;
  if (rule.orig_src_namespace_selector) draft.original_src_namespace_selector = rule.orig_src_namespace_selector;
  if (rule.orig_dst_namespace_selector) draft.original_dst_namespace_selector = rule.orig_dst_namespace_selector;
  if (rule.orig_not_src_selector) draft.original_not_src_selector = rule.orig_not_src_selector;
  if (rule.orig_not_dst_selector) draft.original_not_dst_selector = rule.orig_not_dst_selector;
  const srcNames = rule.orig_src_service_acct_names ?? [];
  const srcSelector = rule.orig_src_service_acct_selector ?? "";
  if (srcNames.length > 0 || srcSelector !== "")
    draft.src_service_account_match = { selector: srcSelector, names: srcNames };
  const dstNames = rule.orig_dst_service_acct_names ?? [];
  const dstSelector = rule.orig_dst_service_acct_selector ?? "";
  if (dstNames.length > 0 || dstSelector !== "")
    draft.dst_service_account_match = { selector: dstSelector, names: dstNames };
  if (rule.http !== undefined) draft.http_match = { methods: rule.http.methods ?? [], paths: rule.http.paths ?? [] };
  const annotations = rule.metadata?.annotations;
  if (annotations !== undefined) draft.metadata = { annotations };
}

function actionOf(rule: Rule): DataplaneRule["action"] {
  switch (rule.action) {
    case undefined:
    case "":
    case "allow":
      return "allow";
    case "next-tier":
    case "pass":
      return "pass";
    case "deny":
    case "log":
      return rule.action;
    default:
      // Validation rejects unknown actions. Fail closed if an unknown action gets through.
      return "deny";
  }
}

function ipVersionOf(rule: Rule): IPVersion {
  if (rule.ip_version === 4 || rule.ip_version === 6) return rule.ip_version;
  if (rule.protocol === "icmp") return 4;
  return rule.protocol === "icmpv6" ? 6 : "ANY";
}

function ruleProtocol(protocol: Protocol): RuleProtocol {
  return typeof protocol === "number" ? { number: protocol } : { name: protocol.toLowerCase() };
}

function icmpMatch(type: number | undefined, code: number | undefined): IcmpMatch | undefined {
  if (type === undefined) return undefined;
  return code === undefined ? { type } : { type, code };
}

interface SplitPorts {
  readonly ranges: readonly PortRange[];
  readonly names: readonly string[];
}

function splitPorts(ports: readonly Port[] | undefined): SplitPorts | undefined {
  if (ports === undefined || ports.length === 0) return undefined;
  const ranges: PortRange[] = [];
  const names: string[] = [];
  for (const port of ports) {
    if (typeof port === "number") {
      ranges.push({ first: port, last: port });
      continue;
    }
    const range = /^(\d+)(?::(\d+))?$/.exec(port);
    if (range === null) names.push(port);
    else {
      const first = Number(range[1]);
      ranges.push({ first, last: range[2] === undefined ? first : Number(range[2]) });
    }
  }
  return { ranges, names };
}

function withSingle(nets: readonly string[] | undefined, single: string | undefined): readonly string[] | undefined {
  if (!single) return nets;
  return nets === undefined ? [single] : [...nets, single];
}
