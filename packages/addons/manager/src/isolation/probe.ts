/**
 * Matches rules against a connection to or from a peer that no policy names. The evaluator of `explain` cannot do this
 * for a whole cluster, because it needs a calculation graph with every IP set.
 */
import type { Exhaustive } from "@bulrush/base";
import type { Address } from "@bulrush/ip";
import { protocolNumber, type Rule } from "@bulrush/model";
import type { LabelReader } from "@bulrush/selector";
import { inNets, netList } from "@bulrush/verdict";

export interface IsolationProbeEnd {
  readonly address: Address;
  /** Includes inherited labels. Absent outside the cluster, where no selector matches. */
  readonly labels?: LabelReader;
}

/** A TCP connection between ports that no rule lists. */
export type IsolationProbe = Readonly<Record<"src" | "dst", IsolationProbeEnd>>;

/** Evaluates the text of a selector. */
export type Selects = (selector: string, labels: LabelReader) => boolean;

/** ICMP conditions require their protocol, and excluded ports never exclude a probe, so neither is read. */
type ProbedRule = Exhaustive<
  Rule,
  | `${"" | "!"}${"protocol" | "icmp_type" | "icmp_code"}`
  | `${"" | "!"}${"src" | "dst"}_${"net" | "nets" | "selector" | "ports"}`
  | "action, ip_version, src_service, src_service_ns, dst_service, dst_service_ns, dst_domains, dst_node_selector"
  | "orig_*, http.*, metadata.annotations, log_prefix"
>;

const TCP = 6;

export function matchesProbe(rule: ProbedRule, probe: IsolationProbe, selects: Selects): boolean {
  if (rule.src_ports?.length || rule.dst_ports?.length) return false;
  if (rule.src_service || rule.dst_service || rule.dst_domains?.length || rule.dst_node_selector) return false;
  if (rule.protocol !== undefined && protocolNumber(rule.protocol) !== TCP) return false;
  if (protocolNumber(rule["!protocol"]) === TCP) return false;
  if (rule.ip_version !== undefined && rule.ip_version !== probe.src.address.family) return false;
  return matchesEnd(rule, "src", probe.src, selects) && matchesEnd(rule, "dst", probe.dst, selects);
}

function matchesEnd(
  rule: Rule,
  side: "src" | "dst",
  { address, labels }: IsolationProbeEnd,
  selects: Selects,
): boolean {
  const selector = rule[`${side}_selector`];
  if (selector && !(labels && selects(selector, labels))) return false;
  const notSelector = rule[`!${side}_selector`];
  if (notSelector && labels && selects(notSelector, labels)) return false;
  const nets = allNets(rule[`${side}_nets`], rule[`${side}_net`]);
  if (nets.length > 0 && !inNets(nets, address)) return false;
  const notNets = allNets(rule[`!${side}_nets`], rule[`!${side}_net`]);
  if (notNets.length === 0) return true;
  // A rule applies only to the IP families of its networks, even if it excludes them.
  return netList(notNets)[address.family] !== undefined && !inNets(notNets, address);
}

function allNets(nets: readonly string[] = [], single?: string): readonly string[] {
  return single ? [...nets, single] : nets;
}
