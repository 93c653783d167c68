import { type Exhaustive, isNonEmpty } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { Operand, Statement } from "@bulrush/nftables";
import type { DataplaneRule, DisplayFields, OnEachSide } from "@bulrush/proto";
import type { SetLookup } from "../set-shape.ts";
import { address, addressAndPort, isProtocol, match, meta, type Side } from "../statements.ts";
import { matchDomainNames, matchOwnPort, withOriginalPort } from "./domain-match.ts";
import { matchIcmpFields } from "./icmp-match.ts";
import { type FieldMatch, matchNets, matchNoNets } from "./net-match.ts";
import { matchPortProtocols, matchNoPorts, matchPorts } from "./port-match.ts";
import { protocolLiteral } from "./protocol.ts";
import { matchNoSets, matchSet } from "./set-match.ts";

/**
 * A policy rule's conditions for one IP family. A packet must match all nftables `statements`, and at least one
 * alternative from each list in `groups`.
 */
export interface RuleMatch {
  readonly statements: readonly Statement[];
  readonly groups: readonly (readonly (readonly Statement[])[])[];
}

type RenderedRule = Exhaustive<
  DataplaneRule,
  | "action, ip_version, dst_domains, dst_ip_port_set_ids"
  | `${"" | "not_"}${"protocol.name" | "protocol.number" | "icmp.type" | "icmp.code"}`
  | OnEachSide<"net" | "ports.first" | "ports.last" | "ip_set_ids" | "named_port_ip_set_ids">
  | DisplayFields
>;

/** A mutable `RuleMatch` under construction. */
interface Draft extends RuleMatch {
  readonly statements: Statement[];
  readonly groups: (readonly (readonly Statement[])[])[];
}

/**
 * Maximum number of match statements per nftables rule. The kernel rejects a transaction if a rule has more than 128
 * expressions (NFT_RULE_MAXEXPRS in nf_tables_api.c). A statement takes up to four, and the action a few more.
 */
const MAX_STATEMENTS = 24;

/**
 * Converts a policy rule's criteria to nftables matches. Returns `undefined` if no packet of the IP family can match.
 * A rule with both domain names and destination IP sets must first be split with `splitByDestination`.
 */
export function ruleMatch(rule: RenderedRule, family: Family, sets: SetLookup): RuleMatch | undefined {
  if (rule.ip_version !== "ANY" && rule.ip_version !== family) return undefined;
  const draft: Draft = { statements: [], groups: [] };
  addProtocol(rule, family, draft.statements);
  if (!addFields(draft, rule, family, sets) || !addExclusions(draft, rule, family, sets)) return undefined;
  if (rule.dst_domains !== undefined) draft.statements.push(matchDomainNames(rule.dst_domains, family));
  splitLong(draft);
  if (rule.dst_domains === undefined) return draft;
  const groups = draft.groups.map((alternatives) => alternatives.map(withOriginalPort));
  if (isNonEmpty(rule.dst_ports) || isNonEmpty(rule.not_dst_ports)) groups.push(matchOwnPort(rule.dst_domains, family));
  return { statements: withOriginalPort(draft.statements), groups };
}

/**
 * Moves the matches that do not fit in one nftables rule into OR groups with one alternative each. Groups are rendered
 * as separate rules and must all match, so the policy rule's meaning is unchanged.
 */
function splitLong({ groups, statements }: Draft): void {
  while (statements.length > MAX_STATEMENTS) groups.push([statements.splice(-MAX_STATEMENTS)]);
}

/** Adds a rule's positive match criteria. Returns false if a criterion can never match. */
function addFields(draft: Draft, rule: DataplaneRule, family: Family, sets: SetLookup): boolean {
  return (
    add(draft, matchNets("src", rule.src_net, family)) &&
    addSets(draft, address("src", family), rule.src_ip_set_ids, sets) &&
    add(draft, matchPorts("src", rule.src_ports, rule.src_named_port_ip_set_ids, family, sets)) &&
    add(draft, matchNets("dst", rule.dst_net, family)) &&
    addSets(draft, address("dst", family), rule.dst_ip_set_ids, sets) &&
    addSets(draft, addressAndPort("dst", family), rule.dst_ip_port_set_ids, sets) &&
    add(draft, matchPorts("dst", rule.dst_ports, rule.dst_named_port_ip_set_ids, family, sets)) &&
    matchIcmpFields(rule, family).every((field) => add(draft, field))
  );
}

function addExclusions(draft: Draft, rule: DataplaneRule, family: Family, sets: SetLookup): boolean {
  for (const side of SIDES) {
    const isSource = side === "src";
    if (!add(draft, matchNoNets(side, isSource ? rule.not_src_net : rule.not_dst_net, family))) return false;
    const ids = isSource ? rule.not_src_ip_set_ids : rule.not_dst_ip_set_ids;
    if (ids !== undefined) add(draft, { kind: "all", statements: matchNoSets(address(side, family), ids, sets) });
    const ports = isSource ? rule.not_src_ports : rule.not_dst_ports;
    const named = isSource ? rule.not_src_named_port_ip_set_ids : rule.not_dst_named_port_ip_set_ids;
    if (ports !== undefined || named !== undefined)
      add(draft, { kind: "all", statements: matchNoPorts(side, ports, named, family, sets) });
  }
  return true;
}

const SIDES: readonly Side[] = ["src", "dst"];

function add({ groups, statements }: Draft, field: FieldMatch): boolean {
  if (field.kind === "never") return false;
  if (field.kind === "any") groups.push(field.alternatives);
  else for (const statement of field.statements) statements.push(statement);
  return true;
}

/**
 * Requires a packet field to be in every listed IP set. An IP set may consist of several nftables sets, any one of
 * which can match.
 */
function addSets(draft: Draft, operand: Operand, ids: readonly string[] | undefined, sets: SetLookup): boolean {
  if (ids === undefined) return true;
  for (const id of ids) if (!add(draft, matchSet(operand, sets(id)))) return false;
  return true;
}

/**
 * Adds a rule's protocol matches. A rule with ports or an ICMP type but no protocol is restricted to protocols that
 * have those fields. Otherwise it would compare unrelated header bytes.
 */
function addProtocol(rule: DataplaneRule, family: Family, statements: Statement[]): void {
  if (rule.protocol !== undefined) statements.push(isProtocol(protocolLiteral(rule.protocol)));
  else if (rule.icmp !== undefined) statements.push(isProtocol(family === 4 ? "icmp" : "icmpv6"));
  else if (
    isNonEmpty(rule.src_ports) ||
    isNonEmpty(rule.dst_ports) ||
    isNonEmpty(rule.not_src_ports) ||
    isNonEmpty(rule.not_dst_ports)
  )
    statements.push(matchPortProtocols());
  if (rule.not_protocol !== undefined)
    statements.push(match(meta("l4proto"), "!=", { kind: "value", value: protocolLiteral(rule.not_protocol) }));
}
