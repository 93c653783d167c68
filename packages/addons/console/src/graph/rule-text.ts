import type { Exhaustive } from "@bulrush/base";
import { NAMESPACE_LABEL_PREFIX, type Port, type Rule, SERVICE_ACCOUNT_LABEL_PREFIX } from "@bulrush/model";
import { podsText } from "@bulrush/verdict";

type FormattedRule = Exhaustive<
  Rule,
  | `${"" | "!"}${"protocol" | "icmp_type" | "icmp_code"}`
  | `${"" | "!"}${"src" | "dst"}_${"net" | "nets" | "selector" | "ports"}`
  | "action, ip_version, src_service, src_service_ns, dst_service, dst_service_ns, dst_domains, dst_node_selector"
  | "http.methods, http.paths.exact, http.paths.prefix, orig_*, metadata.*, log_prefix"
>;

/** A quoted value, a label or a keyword. */
const SELECTOR_WORD = /"[^"]*"|'[^']*'|[\w./-]+/g;
const INHERITED_LABELS = [
  [NAMESPACE_LABEL_PREFIX, "namespace label "],
  [SERVICE_ACCOUNT_LABEL_PREFIX, "service account label "],
] as const;

/** Formats a converted selector without the label prefixes that no manifest has. A Calico selector keeps its syntax. */
export function formatSelector(selector = "", isKubernetes = false): string {
  if (isKubernetes && selector !== "") return podsText(selector);
  return selector.replace(SELECTOR_WORD, (word) => {
    const [prefix = "", owner = ""] = INHERITED_LABELS.find(([start]) => word.startsWith(start)) ?? [];
    return owner + word.slice(prefix.length);
  });
}

/** Formats a policy rule as one line, such as `allow tcp from app == 'web' to ports 80, 443`. */
export function formatPolicyRule(rule: FormattedRule, isKubernetes = false): string {
  const action = rule.action === undefined || rule.action === "" ? "allow" : rule.action;
  const parts: string[] = [action === "next-tier" ? "pass" : action];
  if (rule.ip_version !== undefined) parts.push(`IPv${rule.ip_version}`);
  if (rule.protocol !== undefined) parts.push(String(rule.protocol));
  if (rule["!protocol"] !== undefined) parts.push(`not ${rule["!protocol"]}`);
  if (rule.icmp_type !== undefined) parts.push(formatIcmp(rule.icmp_type, rule.icmp_code));
  if (rule["!icmp_type"] !== undefined) parts.push(`not ${formatIcmp(rule["!icmp_type"], rule["!icmp_code"])}`);
  const from = formatPeer(rule, "src", isKubernetes);
  const to = formatPeer(rule, "dst", isKubernetes);
  if (from !== "") parts.push(`from ${from}`);
  if (to !== "") parts.push(`to ${to}`);
  for (const method of rule.http?.methods ?? []) parts.push(method);
  for (const path of rule.http?.paths ?? [])
    parts.push("exact" in path ? `path ${path.exact}` : `path ${path.prefix}*`);
  return parts.join(" ");
}

function formatPeer(rule: Rule, side: "src" | "dst", isKubernetes: boolean): string {
  const { dst_node_selector: nodes, dst_domains: domains = [] }: Rule = side === "dst" ? rule : {};
  const notSelector = rule[`!${side}_selector`];
  const notNets = mergeNets(rule[`!${side}_net`], rule[`!${side}_nets`]);
  return [
    nodes ? `nodes ${nodes}` : formatSelector(rule[`${side}_selector`], isKubernetes),
    [...mergeNets(rule[`${side}_net`], rule[`${side}_nets`]), ...domains].join(", "),
    formatService(rule[`${side}_service`], rule[`${side}_service_ns`]),
    notSelector ? `not (${notSelector})` : "",
    notNets.length > 0 ? `not ${notNets.join(", ")}` : "",
    formatPorts("", rule[`${side}_ports`]),
    formatPorts("not ", rule[`!${side}_ports`]),
  ]
    .filter((part) => part !== "")
    .join(" and ");
}

function formatPorts(prefix: string, ports: readonly Port[] = []): string {
  return ports.length === 0 ? "" : `${prefix}${ports.length === 1 ? "port" : "ports"} ${ports.join(", ")}`;
}

function mergeNets(cidr: string | undefined, cidrs: readonly string[] = []): readonly string[] {
  return cidr === undefined || cidr === "" ? cidrs : [cidr, ...cidrs];
}

function formatService(name = "", namespace = ""): string {
  return name === "" ? "" : `service ${namespace === "" ? "" : `${namespace}/`}${name}`;
}

function formatIcmp(type: number, code: number | undefined): string {
  return `type ${type}${code === undefined ? "" : ` code ${code}`}`;
}
