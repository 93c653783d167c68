import { type Exhaustive, isNonEmpty, type Writable } from "@bulrush/base";
import {
  canonicalDomain,
  type EntityRule,
  type HTTPMatch,
  parsePort,
  parseProtocol,
  type Port,
  type ProfileRules,
  type ProfileSpec,
  type Rule,
  type RuleSpec,
} from "@bulrush/model";
import { normalizeCidr } from "../item/addresses.ts";
import type { RulePeer } from "../kubernetes/merge-peers.ts";
import { sortedMap } from "./sorted-map.ts";
import { entitySelector } from "../item/selector.ts";

const ACTIONS = { allow: "allow", deny: "deny", log: "log", pass: "next-tier" } as const;

type ConvertedRule = Exhaustive<
  RuleSpec,
  | "action, ipVersion, protocol, notProtocol, icmp.type, icmp.code, notICMP.type, notICMP.code"
  | "source.*, destination.*, http.methods, http.paths.exact, http.paths.prefix, metadata.annotations"
>;
type ConvertedSide = Exhaustive<
  EntityRule,
  | "selector, notSelector, namespaceSelector, serviceAccounts.names, serviceAccounts.selector"
  | "nets, notNets, ports, notPorts, services.name, services.namespace, domains"
>;

function parsePorts(ports: readonly unknown[]): Port[] {
  return ports.map(parsePort).filter((port) => port !== undefined);
}

type Side = "src" | "dst";

/**
 * Returns the v1 field names for a rule's source or destination. They are precomputed because building them for each
 * rule doubles the conversion time.
 */
// oxlint-disable-next-line bulrush/declared-return-type -- SideFields is derived from the result.
function fieldsOf<S extends Side>(side: S) {
  return {
    selector: `${side}_selector`,
    nets: `${side}_nets`,
    ports: `${side}_ports`,
    notSelector: `!${side}_selector`,
    notNets: `!${side}_nets`,
    notPorts: `!${side}_ports`,
    service: `${side}_service`,
    serviceNamespace: `${side}_service_ns`,
    origSelector: `orig_${side}_selector`,
    origNamespaceSelector: `orig_${side}_namespace_selector`,
    origNotSelector: `orig_not_${side}_selector`,
    accountNames: `orig_${side}_service_acct_names`,
    accountSelector: `orig_${side}_service_acct_selector`,
  } as const;
}

type SideFields = ReturnType<typeof fieldsOf<Side>>;

const SOURCE: SideFields = fieldsOf("src");
const DESTINATION: SideFields = fieldsOf("dst");

function convertSide(out: Writable<Rule>, fields: SideFields, side: ConvertedSide, namespace: string): void {
  const selector = entitySelector(side, namespace);
  if (selector !== "") out[fields.selector] = selector;
  if (isNonEmpty(side.nets)) out[fields.nets] = side.nets.map(normalizeCidr);
  if (isNonEmpty(side.ports)) out[fields.ports] = parsePorts(side.ports);
  if (side.notSelector) out[fields.notSelector] = side.notSelector;
  if (isNonEmpty(side.notNets)) out[fields.notNets] = side.notNets.map(normalizeCidr);
  if (isNonEmpty(side.notPorts)) out[fields.notPorts] = parsePorts(side.notPorts);
  if (side.services?.name) {
    out[fields.service] = side.services.name;
    out[fields.serviceNamespace] = side.services.namespace || namespace;
  }
  if (side.selector) out[fields.origSelector] = side.selector;
  if (side.namespaceSelector) out[fields.origNamespaceSelector] = side.namespaceSelector;
  if (side.notSelector) out[fields.origNotSelector] = side.notSelector;
  const accounts = side.serviceAccounts;
  if (isNonEmpty(accounts?.names)) out[fields.accountNames] = accounts.names;
  if (accounts?.selector) out[fields.accountSelector] = accounts.selector;
}

function convertHttp(http: NonNullable<RuleSpec["http"]>): HTTPMatch {
  const paths = (http.paths ?? []).map((path) => (path.exact ? { exact: path.exact } : { prefix: path.prefix ?? "" }));
  return {
    ...(isNonEmpty(http.methods) && { methods: http.methods }),
    ...(paths.length > 0 && { paths }),
  };
}

/**
 * Converts the validated rules of a policy or profile.
 *
 * @param namespace The policy's namespace. Empty for global policies and profiles.
 */
export function convertRules(
  { ingress, egress }: Pick<ProfileSpec, "ingress" | "egress">,
  namespace: string,
): ProfileRules {
  return {
    inbound_rules: (ingress ?? []).map((rule) => convertRule(rule, namespace)),
    outbound_rules: (egress ?? []).map((rule) => convertRule(rule, namespace)),
  };
}

function convertRule(rule: ConvertedRule, namespace: string): Rule {
  // Clients that bypass Calico's API server can store actions with any capitalization.
  const out: Writable<Rule> = { action: ACTIONS[rule.action.toLowerCase() as keyof typeof ACTIONS] };
  if (rule.ipVersion) out.ip_version = rule.ipVersion;
  const protocol = parseProtocol(rule.protocol);
  if (protocol !== undefined) out.protocol = protocol;
  const notProtocol = parseProtocol(rule.notProtocol);
  if (notProtocol !== undefined) out["!protocol"] = notProtocol;
  const { icmp, notICMP, source, destination, http } = rule;
  if (typeof icmp?.type === "number") out.icmp_type = icmp.type;
  if (typeof icmp?.code === "number") out.icmp_code = icmp.code;
  if (typeof notICMP?.type === "number") out["!icmp_type"] = notICMP.type;
  if (typeof notICMP?.code === "number") out["!icmp_code"] = notICMP.code;
  if (source) convertSide(out, SOURCE, source, namespace);
  if (destination) convertSide(out, DESTINATION, destination, namespace);
  const { domains, nodeSelector }: RulePeer = destination ?? {};
  if (domains) out.dst_domains = [...new Set(domains.map(canonicalDomain))];
  if (nodeSelector) out.dst_node_selector = nodeSelector;
  if (http) out.http = convertHttp(http);
  const annotations = rule.metadata?.annotations;
  if (annotations && Object.keys(annotations).length > 0) out.metadata = { annotations: sortedMap(annotations) };
  return out;
}
