import { type Exhaustive, isNonEmpty, pushAll } from "@bulrush/base";
import type { Operand, Statement } from "@bulrush/nftables";
import type { DataplaneRule, DisplayFields, OnEachSide } from "@bulrush/proto";
import type { PacketFields } from "../packet-fields.ts";
import type { SetLookup } from "../set-shape.ts";
import { isProtocol, match, meta, type Side } from "../statements.ts";
import { matchDomainNames, matchOwnPort, withOriginalPort } from "./domain-match.ts";
import { matchIcmpFields } from "./icmp-match.ts";
import { anyOf, type FieldMatch, matchNets, matchNoNets } from "./net-match.ts";
import { withPortProtocols } from "./port-context.ts";
import { matchPortProtocols, matchNoPorts, matchPorts } from "./port-match.ts";
import { protocolLiteral } from "./protocol.ts";
import { matchNoSets, setAlternatives } from "./set-match.ts";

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

/** The extra matches of an Allow rule for connections that are already open. Each function returns alternatives. */
export interface Leniency {
  /** Further members of an IP set. */
  readonly forSet: (id: string, operand: Operand) => Statement[][];
  /** Further addresses of a list of domain names. */
  readonly forNames: (patterns: readonly string[]) => Statement[][];
}

/** The input for rendering the matches of a rule. */
export interface MatchContext {
  readonly fields: PacketFields;
  readonly sets: SetLookup;
  readonly leniency?: Leniency | undefined;
}

/**
 * Converts a policy rule's criteria to nftables matches. Returns `undefined` if no packet of the IP family can match.
 * A rule with both domain names and destination IP sets must first be split with `splitByDestination`.
 */
export function ruleMatch(rule: RenderedRule, context: MatchContext): RuleMatch | undefined {
  const { fields, sets } = context;
  if (rule.ip_version !== "ANY" && rule.ip_version !== fields.family) return undefined;
  const draft: Draft = { statements: [], groups: [] };
  addProtocol(rule, fields, draft.statements);
  if (!addFields(draft, rule, context) || !addExclusions(draft, rule, fields, sets)) return undefined;
  const named = rule.dst_domains === undefined ? draft : withDomainNames(draft, rule, rule.dst_domains, context);
  const matched = fields.isTracked ? withPortProtocols(named, rule) : named;
  splitLong(matched);
  return matched;
}

function withDomainNames(
  { groups, statements }: Draft,
  rule: DataplaneRule,
  patterns: readonly string[],
  { fields, leniency }: MatchContext,
): Draft {
  const draft: Draft = {
    statements: withOriginalPort(statements, fields),
    groups: groups.map((alternatives) => alternatives.map((each) => withOriginalPort(each, fields))),
  };
  add(draft, anyOf([[matchDomainNames(patterns, fields)], ...(leniency?.forNames(patterns) ?? [])]));
  if (isNonEmpty(rule.dst_ports) || isNonEmpty(rule.not_dst_ports)) draft.groups.push(matchOwnPort(patterns, fields));
  return draft;
}

/**
 * Moves the matches that do not fit in one nftables rule into OR groups with one alternative each. Groups are rendered
 * as separate rules and must all match, so the policy rule's meaning is unchanged.
 */
function splitLong({ groups, statements }: Draft): void {
  while (statements.length > MAX_STATEMENTS) groups.push([statements.splice(-MAX_STATEMENTS)]);
}

/** Adds a rule's positive match criteria. Returns false if a criterion can never match. */
function addFields(draft: Draft, rule: DataplaneRule, context: MatchContext): boolean {
  const { fields, sets } = context;
  return (
    add(draft, matchNets("src", rule.src_net, fields)) &&
    addSets(draft, fields.address.src, rule.src_ip_set_ids, context) &&
    add(draft, matchPorts("src", rule.src_ports, rule.src_named_port_ip_set_ids, fields, sets)) &&
    add(draft, matchNets("dst", rule.dst_net, fields)) &&
    addSets(draft, fields.address.dst, rule.dst_ip_set_ids, context) &&
    addSets(draft, fields.addressAndPort.dst, rule.dst_ip_port_set_ids, context) &&
    add(draft, matchPorts("dst", rule.dst_ports, rule.dst_named_port_ip_set_ids, fields, sets)) &&
    matchIcmpFields(rule, fields).every((field) => add(draft, field))
  );
}

function addExclusions(draft: Draft, rule: DataplaneRule, fields: PacketFields, sets: SetLookup): boolean {
  for (const side of SIDES) {
    const isSource = side === "src";
    if (!add(draft, matchNoNets(side, isSource ? rule.not_src_net : rule.not_dst_net, fields))) return false;
    const ids = isSource ? rule.not_src_ip_set_ids : rule.not_dst_ip_set_ids;
    if (ids !== undefined) add(draft, { kind: "all", statements: matchNoSets(fields.address[side], ids, sets) });
    const ports = isSource ? rule.not_src_ports : rule.not_dst_ports;
    const named = isSource ? rule.not_src_named_port_ip_set_ids : rule.not_dst_named_port_ip_set_ids;
    if (ports !== undefined || named !== undefined)
      add(draft, { kind: "all", statements: matchNoPorts(side, ports, named, fields, sets) });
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
function addSets(
  draft: Draft,
  operand: Operand,
  ids: readonly string[] | undefined,
  { fields, leniency, sets }: MatchContext,
): boolean {
  if (ids === undefined) return true;
  for (const id of ids) {
    const alternatives = setAlternatives(operand, sets(id), fields);
    if (leniency !== undefined) pushAll(alternatives, leniency.forSet(id, operand));
    if (!add(draft, anyOf(alternatives))) return false;
  }
  return true;
}

/**
 * Adds a rule's protocol matches. A rule with ports or an ICMP type but no protocol is restricted to protocols that
 * have those fields. Otherwise it would compare unrelated header bytes.
 */
function addProtocol(rule: DataplaneRule, fields: PacketFields, statements: Statement[]): void {
  if (rule.protocol !== undefined) statements.push(isProtocol(protocolLiteral(rule.protocol)));
  else if (rule.icmp !== undefined) statements.push(isProtocol(fields.family === 4 ? "icmp" : "icmpv6"));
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
