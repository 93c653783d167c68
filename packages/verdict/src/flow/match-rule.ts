import { type Exhaustive, formatList, isNonEmpty } from "@bulrush/base";
import type { CalcGraph, IpSetDescription, DataplaneState } from "@bulrush/calc";
import { type Address, formatAddress } from "@bulrush/ip";
import { hasPorts, matchesDomain } from "@bulrush/model";
import {
  type DataplanePolicy,
  type DataplaneProfile,
  type DataplaneRule,
  type DisplayFields,
  type IcmpMatch,
  isNodeSet,
  type OnEachSide,
  type PortRange,
  type RuleProtocol,
} from "@bulrush/proto";
import { inNets, netList } from "./net-list.ts";
import { icmpProtocolFor, type Packet, protocolNumber, protocolText } from "./packet.ts";
import { itemName, mismatchText } from "./selector-text.ts";

export type RuleResult =
  | { readonly outcome: "matched" }
  | { readonly outcome: "not-matched" | "omitted"; readonly why: string };

/** The rules and IP sets that an evaluation reads. A `DataplaneState` is one. */
export interface EvaluatedRules {
  /** Keyed by `policyIdText`. */
  readonly policies: { get(id: string): { readonly policy: DataplaneProfile & Partial<DataplanePolicy> } | undefined };
  readonly profiles: { get(name: string): DataplaneProfile | undefined };
  readonly ipSets: { get(id: string): IpSetLookup | undefined };
  /** Used only in explanations. */
  readonly namespaces?: { has(name: string): boolean };
}

/** Each method returns the member that matches, or `undefined`. */
export interface IpSetLookup {
  findAddress(address: Address): string | undefined;
  findPort(address: Address, protocol: string, port: number): string | undefined;
}

export interface MatchContext extends RuleContext {
  readonly state: DataplaneState;
}

/** A packet and what the evaluation of rules needs to know besides. */
export interface RuleContext {
  readonly state: EvaluatedRules;
  readonly packet: Packet;
  readonly describeIpSet?: ((id: string) => IpSetDescription | undefined) | undefined;
  /** Looks up the labels of whatever has an address. If set, reasons name the labels that do not match. */
  readonly itemsAt?: CalcGraph["itemsAt"] | undefined;
  /** True if `itemsAt` knows only Nodes, one node's endpoints, and the peers that the rules on that node select. */
  readonly isScoped?: boolean | undefined;
  /** If set, `nodes` peers also match the destination as if it were this address. */
  readonly destinationAsNode?: Address | undefined;
  /** Returns whether the source has resolved the destination address for any of the patterns. Overrides `packet.domain`. */
  readonly isResolved?: ((patterns: readonly string[]) => boolean) | undefined;
  /** The destination port before DNAT, if a node translated the packet. A match by domain name compares it. */
  readonly originalPort?: number | undefined;
  /** Set for the policy of a host endpoint. Only pods learn addresses, so the names in `packet` match no pattern. */
  readonly isHostPolicy?: boolean;
}

type MatchedRule = Exhaustive<
  DataplaneRule,
  | "action, ip_version, dst_domains, dst_ip_port_set_ids"
  | `${"" | "not_"}${"protocol.name" | "protocol.number" | "icmp.type" | "icmp.code"}`
  | OnEachSide<"net" | "ports.first" | "ports.last" | "ip_set_ids" | "named_port_ip_set_ids">
  | DisplayFields
>;

const MATCHED: RuleResult = { outcome: "matched" };
/** Domain patterns named in the reason for a mismatch. The rest are only counted. */
const MAX_LISTED_DOMAINS = 10;

/** Tests whether the packet satisfies all conditions of a rule, and reports the first condition that fails. */
export function matchRule(rule: MatchedRule, context: RuleContext): RuleResult {
  const omitted = omissionReason(rule, context.packet.ipVersion);
  if (omitted !== undefined) return { outcome: "omitted", why: omitted };
  const why =
    protocolMismatch(rule, context.packet) ??
    sideMismatch(rule, "source", sourceOf(rule, context.packet), context) ??
    destinationMismatch(rule, context) ??
    servicePortMismatch(rule, context);
  return why === undefined ? MATCHED : { outcome: "not-matched", why };
}

/** Returns the reason why the rule is not programmed for this IP version, or undefined if it is programmed. */
function omissionReason(rule: DataplaneRule, version: 4 | 6): string | undefined {
  if (rule.ip_version !== "ANY" && rule.ip_version !== version) return `the rule is for IPv${rule.ip_version} only`;
  for (const [label, nets, negated] of [
    ["source networks", rule.src_net, false],
    ["destination networks", rule.dst_net, false],
    ["excluded source networks", rule.not_src_net, true],
    ["excluded destination networks", rule.not_dst_net, true],
  ] as const) {
    if (nets === undefined || nets.length === 0) continue;
    const ofFamily = netList(nets)[version];
    if (ofFamily === undefined) return `the rule has no IPv${version} ${label}`;
    if (negated && ofFamily.isEverything) return `the rule's ${label} cover all of IPv${version}`;
  }
  return undefined;
}

/** Rule fields with numeric ports. If the rule has no protocol, they match only TCP, UDP and SCTP. */
const NUMERIC_PORTS = ["src_ports", "dst_ports", "not_src_ports", "not_dst_ports"] as const;

function protocolMismatch(rule: DataplaneRule, packet: Packet): string | undefined {
  const actual = protocolText(packet.protocol);
  if (rule.protocol !== undefined && !isProtocol(rule.protocol, packet))
    return `the protocol is ${actual}, not ${protocolName(rule.protocol)}`;
  if (rule.not_protocol !== undefined && isProtocol(rule.not_protocol, packet))
    return `the protocol is ${actual}, which is excluded`;
  if (
    rule.protocol === undefined &&
    !hasPorts(packet.protocol) &&
    NUMERIC_PORTS.some((field) => isNonEmpty(rule[field]))
  )
    return `the protocol is ${actual}, which has no ports`;
  if (rule.icmp !== undefined && !isIcmp(rule.icmp, packet)) return `the ICMP type is not ${icmpText(rule.icmp)}`;
  if (rule.not_icmp !== undefined && isIcmp(rule.not_icmp, packet))
    return `the ICMP type is ${icmpText(rule.not_icmp)}, which is excluded`;
  return undefined;
}

interface Side {
  readonly address: Address | undefined;
  /** The domain name that stands for an unknown address. */
  readonly domain?: string | undefined;
  readonly port: number | undefined;
  /** The port to compare with `ports` and `notPorts`, if it is not `port`. */
  readonly numericPort?: number | undefined;
  readonly nets: readonly string[] | undefined;
  readonly sets: readonly string[] | undefined;
  readonly ports: readonly PortRange[] | undefined;
  readonly namedPorts: readonly string[] | undefined;
  readonly notNets: readonly string[] | undefined;
  readonly notSets: readonly string[] | undefined;
  readonly notPorts: readonly PortRange[] | undefined;
  readonly notNamedPorts: readonly string[] | undefined;
}

/** Formats the selectors of a rule's source or destination as its author wrote them. Returns "" if there are none. */
function writtenSelectors(rule: DataplaneRule, side: "src" | "dst"): string {
  const accounts = rule[`${side}_service_account_match`];
  const fields = {
    selector: rule[`original_${side}_selector`],
    notSelector: rule[`original_not_${side}_selector`],
    namespaceSelector: rule[`original_${side}_namespace_selector`],
    "serviceAccounts.names": accounts?.names.join(", "),
    "serviceAccounts.selector": accounts?.selector,
  };
  return Object.entries(fields)
    .flatMap(([name, text]) => (text ? `${name}: ${text}` : []))
    .join(", ");
}

function sourceOf(rule: DataplaneRule, packet: Packet): Side {
  return {
    address: packet.source,
    port: packet.sourcePort,
    nets: rule.src_net,
    sets: rule.src_ip_set_ids,
    ports: rule.src_ports,
    namedPorts: rule.src_named_port_ip_set_ids,
    notNets: rule.not_src_net,
    notSets: rule.not_src_ip_set_ids,
    notPorts: rule.not_src_ports,
    notNamedPorts: rule.not_src_named_port_ip_set_ids,
  };
}

function destinationOf(rule: DataplaneRule, packet: Packet): Side {
  return {
    address: packet.destination,
    domain: packet.domain,
    port: packet.port,
    nets: rule.dst_net,
    sets: rule.dst_ip_set_ids,
    ports: rule.dst_ports,
    namedPorts: rule.dst_named_port_ip_set_ids,
    notNets: rule.not_dst_net,
    notSets: rule.not_dst_ip_set_ids,
    notPorts: rule.not_dst_ports,
    notNamedPorts: rule.not_dst_named_port_ip_set_ids,
  };
}

function sideMismatch(
  rule: DataplaneRule,
  label: "source" | "destination",
  side: Side,
  context: RuleContext,
): string | undefined {
  const text = side.address === undefined ? (side.domain ?? `unknown ${label}`) : formatAddress(side.address);
  const { numericPort = side.port } = side;
  const port = numericPort === undefined ? "none" : String(numericPort);
  const named = (id: string): string =>
    setText(id, context, context.describeIpSet && writtenSelectors(rule, label === "source" ? "src" : "dst"));
  // Whatever a name resolves to, its address is in a network that covers the whole IP family.
  const coversName = (nets: readonly string[]): boolean =>
    side.domain !== undefined && netList(nets)[context.packet.ipVersion]?.isEverything === true;
  if (isNonEmpty(side.nets) && !hasAddress(side.nets, label, side, context.packet) && !coversName(side.nets))
    return `${label} ${text} is not in ${netList(side.nets).text}`;
  for (const id of side.sets ?? [])
    if (!inSet(id, side.address, context))
      return `${label} ${text} is not in ${named(id)}${memberText(id, side.address, context)}`;
  if (isNonEmpty(side.ports) || isNonEmpty(side.namedPorts)) {
    const numeric = inPorts(side.ports ?? [], label, numericPort, context.packet);
    const isNamed = (side.namedPorts ?? []).some((id) => inPortSet(id, side.address, side.port, context));
    if (!numeric && !isNamed) {
      const expected = [...(side.ports ?? []).map(rangeText), ...(side.namedPorts ?? []).map(named)];
      const ownerDetails = (side.namedPorts ?? []).map((id) => memberText(id, side.address, context)).join("");
      return `${label} port ${port} of ${text} does not match ${expected.join(", ")}${ownerDetails}`;
    }
  }
  if (isNonEmpty(side.notNets) && hasAddress(side.notNets, label, side, context.packet))
    return `${label} ${text} is in ${netList(side.notNets).text}, which is excluded`;
  for (const id of side.notSets ?? [])
    if (inSet(id, side.address, context))
      return `${label} ${text} is in ${named(id)}, which is excluded${memberText(id, side.address, context)}`;
  if (isNonEmpty(side.notPorts) && inPorts(side.notPorts, label, numericPort, context.packet))
    return `${label} port ${port} is in ${side.notPorts.map(rangeText).join(", ")}, which is excluded`;
  for (const id of side.notNamedPorts ?? [])
    if (inPortSet(id, side.address, side.port, context))
      return `${label} port ${side.port ?? port} of ${text} is in ${named(id)}, which is excluded`;
  return undefined;
}

/** A destination matches either a rule's IP sets or its domain names. The other conditions apply to both. */
function destinationMismatch(rule: DataplaneRule, context: RuleContext): string | undefined {
  const side = destinationOf(rule, context.packet);
  const patterns = rule.dst_domains;
  const byAddress = patterns && !isNonEmpty(side.sets) ? "" : sideMismatch(rule, "destination", side, context);
  if (patterns === undefined || byAddress === undefined) return byAddress;
  const byName =
    sideMismatch(rule, "destination", { ...side, sets: undefined, numericPort: context.originalPort }, context) ??
    domainMismatch(patterns, context, byAddress === "");
  // The address of a name is in no IP set, which goes without saying.
  if (byName === undefined || byAddress === "" || byAddress === byName || side.address === undefined) return byName;
  return `${byAddress}, and ${byName}`;
}

function domainMismatch(
  patterns: readonly string[],
  { isHostPolicy, isResolved, packet: { domain, aliases = [], evidence } }: RuleContext,
  hasOnlyNames: boolean,
): string | undefined {
  if (isResolved?.(patterns)) return undefined;
  if (isHostPolicy) return "domain names match nothing in the policy of a host endpoint";
  if (evidence?.isResolved(patterns)) return undefined;
  if (isResolved === undefined && [domain ?? [], aliases].flat().some((name) => matchesDomain(patterns, name)))
    return undefined;
  const list = formatList(patterns, MAX_LISTED_DOMAINS);
  if (domain !== undefined && isResolved === undefined) return `destination ${domain} does not match ${list}`;
  return `the rule ${hasOnlyNames ? "" : "otherwise "}matches only addresses that the source has resolved for ${list}`;
}

function servicePortMismatch(rule: DataplaneRule, context: RuleContext): string | undefined {
  const { destination, port } = context.packet;
  for (const id of rule.dst_ip_port_set_ids ?? []) {
    if (inPortSet(id, destination, port, context)) continue;
    const text = destination === undefined ? "unknown" : formatAddress(destination);
    return `destination ${text} port ${port ?? "none"} is not in ${setText(id, context)}`;
  }
  return undefined;
}

function isProtocol(expected: RuleProtocol, packet: Packet): boolean {
  return ("number" in expected ? expected.number : protocolNumber(expected.name)) === packet.protocol;
}

export function protocolName(protocol: RuleProtocol): string {
  return "number" in protocol ? protocolText(protocol.number) : protocol.name;
}

/** Matches the ICMP type and code. Protocol 58 inside IPv4 is not ICMPv6, so it never matches. */
function isIcmp(expected: IcmpMatch, packet: Packet): boolean {
  if (packet.protocol !== icmpProtocolFor(packet.ipVersion) || packet.icmp?.type !== expected.type) return false;
  return expected.code === undefined || expected.code === (packet.icmp.code ?? 0);
}

function icmpText(icmp: IcmpMatch): string {
  return icmp.code === undefined ? `${icmp.type}` : `${icmp.type} code ${icmp.code}`;
}

function inSet(id: string, address: Address | undefined, context: RuleContext): boolean {
  const known = context.packet.evidence?.isMember(id, address);
  if (known !== undefined) return known;
  const has = (member: Address | undefined): boolean =>
    member !== undefined && context.state.ipSets.get(id)?.findAddress(member) !== undefined;
  if (has(address) || (isNodeSet(id) && has(context.destinationAsNode))) return true;
  return context.packet.isMember?.(id, address) === true;
}

function inPortSet(id: string, address: Address | undefined, port: number | undefined, context: RuleContext): boolean {
  const known = context.packet.evidence?.isMember(id, address);
  if (known !== undefined) return known;
  if (context.packet.isMember?.(id, address) === true) return true;
  if (address === undefined || port === undefined) return false;
  const protocol = protocolText(context.packet.protocol);
  return context.state.ipSets.get(id)?.findPort(address, protocol, port) !== undefined;
}

function hasAddress(nets: readonly string[], label: string, { address }: Side, packet: Packet): boolean {
  if (address !== undefined || packet.evidence === undefined) return inNets(nets, address);
  const isEverything = netList(nets)[packet.ipVersion]?.isEverything === true;
  return isEverything || packet.evidence.assume(`the ${label} address`, nets.join());
}

function inPorts(ranges: readonly PortRange[], label: string, port: number | undefined, packet: Packet): boolean {
  if (port === undefined && packet.evidence && ranges.length > 0)
    return packet.evidence.assume(`the ${label} port`, ranges.map(rangeText).join());
  return port !== undefined && ranges.some((range) => range.first <= port && port <= range.last);
}

export function rangeText(range: PortRange): string {
  return range.first === range.last ? `${range.first}` : `${range.first}-${range.last}`;
}

/** Returns the IP set membership details as a parenthesized suffix, or "" if there are none. */
function memberText(id: string, address: Address | undefined, context: RuleContext): string {
  const description = context.describeIpSet?.(id);
  if (description === undefined || description.kind === "service" || !address || !context.itemsAt) return "";
  const isNode = description.kind === "node";
  const parts = context
    .itemsAt(address, isNode ? "node" : "endpoint")
    .map(
      (item) =>
        `${itemName(item, address)}: ${mismatchText(description.selector, item.labels) || "the selector matches"}`,
    );
  const searched = isNode ? "node" : `endpoint or network set${context.isScoped ? " known to this node" : ""}`;
  return ` (${parts.join(", ") || `no ${searched} has this address`})`;
}

/** Describes an IP set. `written` replaces its selector, which also has the terms that conversion adds. */
function setText(id: string, context: RuleContext, written = ""): string {
  const description = context.describeIpSet?.(id);
  const authored = written && `{${written}}`;
  switch (description?.kind) {
    case undefined:
      return `IP set ${id}`;
    case "selector":
      return `the set of ${authored || description.selector}`;
    case "node":
      return `the addresses of the nodes that match ${description.selector}`;
    case "named-port":
      return `the ${description.protocol === "any" ? "" : `${description.protocol} `}ports named "${description.port}" of ${authored || description.selector}`;
    case "service":
      return `the ${description.withPorts ? "addresses and ports" : "addresses"} of service ${description.service}`;
  }
}
