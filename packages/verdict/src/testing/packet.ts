import {
  type Contents,
  mustCidr,
  ipVersionOf,
  sideOf,
  netsOf,
  nodeMembers,
  portMembers,
  serviceNets,
  servicePorts,
  type SetSpec,
} from "@bulrush/calc/testing";
import { type Address, cidrOf, containsAddress, formatAddress, formatCidr } from "@bulrush/ip";
import { PROTOCOL_NUMBERS, type Protocol, type Rule } from "@bulrush/model";
import type { PortRange } from "@bulrush/proto";

/** The first packet of a flow. */
export interface Packet {
  readonly ipVersion: 4 | 6;
  /** The IANA protocol number. */
  readonly protocol: number;
  readonly src: { readonly address: Address; readonly port: number | undefined };
  readonly dst: { readonly address: Address; readonly port: number | undefined };
  /** The name that the source resolved. The address of a name is in no set, and in no network but /0. */
  readonly domain?: string;
  readonly icmp: { readonly type: number; readonly code: number } | undefined;
}

/** The reason why a rule does not match a packet: the wrong IP version, or the first condition that fails. */
export type RuleMismatch = { readonly outcome: "omitted" | "not-matched"; readonly why: string };

/** Evaluates a rule directly against the datastore contents. Returns the mismatch, or undefined if the rule matches. */
export function findRuleMismatch(
  contents: Contents,
  rule: Rule,
  packet: Packet,
  isPod: boolean,
): RuleMismatch | undefined {
  const omitted = omissionReason(rule, packet.ipVersion);
  if (omitted !== undefined) return { outcome: "omitted", why: omitted };
  const failed = failedCondition(contents, rule, packet, isPod);
  return failed === undefined ? undefined : { outcome: "not-matched", why: failed };
}

/** Returns the reason why the rule does not apply to this IP version, if any. */
function omissionReason(rule: Rule, family: 4 | 6): string | undefined {
  const version = ipVersionOf(rule);
  if (version !== "ANY" && version !== family) return "omitted ip_version";
  for (const end of ["src", "dst"] as const) {
    const { nets, notNets } = sideOf(rule, end);
    const has = (list: readonly string[]): boolean => list.some((net) => mustCidr(net).family === family);
    if (nets.length > 0 && !has(nets)) return `omitted ${end}_nets`;
    if (notNets.length > 0 && !has(notNets)) return `omitted !${end}_nets`;
    if (notNets.some((net) => mustCidr(net).family === family && mustCidr(net).prefixLength === 0))
      return `omitted !${end}_nets of all`;
  }
  return undefined;
}

function failedCondition(contents: Contents, rule: Rule, packet: Packet, isPod: boolean): string | undefined {
  if (rule.protocol !== undefined && numberOf(rule.protocol) !== packet.protocol) return "protocol";
  const negated = rule["!protocol"];
  if (negated !== undefined && numberOf(negated) === packet.protocol) return "!protocol";
  if (rule.icmp_type !== undefined && !isIcmp(packet, rule.icmp_type, rule.icmp_code)) return "icmp_type";
  const notType = rule["!icmp_type"];
  if (notType !== undefined && isIcmp(packet, notType, rule["!icmp_code"])) return "!icmp_type";
  for (const end of ["src", "dst"] as const) {
    const side = sideOf(rule, end);
    const { address, port } = packet[end];
    const isName = end === "dst" && packet.domain !== undefined;
    const inNet = (net: string): boolean => (!isName || net.endsWith("/0")) && containsAddress(mustCidr(net), address);
    const inRange = (range: PortRange): boolean => port !== undefined && port >= range.first && port <= range.last;
    const inSet = (spec: SetSpec): boolean => !isName && isMember(contents, spec, packet.protocol, address, port);
    if (side.nets.length > 0 && !side.nets.some(inNet)) return `${end}_nets`;
    if (side.notNets.some(inNet)) return `!${end}_nets`;
    const unmatched = side.sets.find((spec) => !inSet(spec));
    // A rule with domain names has them in place of its destination's selector, or as an alternative to it.
    if (unmatched && !(isName && rule.dst_domains?.length))
      return unmatched.kind === "node" ? "dst_node_selector" : `${end}_selector`;
    if (side.notSets.some(inSet)) return `!${end}_selector`;
    if (!side.services.every(inSet)) return `${end}_service`;
    const hasPortMatch = side.ports.length + side.namedPorts.length > 0;
    if (hasPortMatch && !side.ports.some(inRange) && !side.namedPorts.some(inSet))
      return side.namedPorts.length > 0 ? `${end}_ports, named` : `${end}_ports`;
    if (side.notPorts.some(inRange)) return `!${end}_ports`;
    if (side.notNamedPorts.some(inSet)) return `!${end}_ports, named`;
  }
  const { domain = "" } = packet;
  const matchesDomain = (pattern: string): boolean =>
    new RegExp(`^${pattern.replaceAll(".", "\\.").replace("*", ".+")}$`).test(domain);
  const isSelected = packet.domain === undefined && sideOf(rule, "dst").sets.length > 0;
  if (rule.dst_domains?.length && !isSelected && !(isPod && rule.dst_domains.some(matchesDomain))) return "dst_domains";
  return undefined;
}

function numberOf(protocol: Protocol): number | undefined {
  return typeof protocol === "number" ? protocol : PROTOCOL_NUMBERS.get(protocol);
}

function isIcmp({ icmp }: Packet, type: number, code: number | undefined): boolean {
  return icmp !== undefined && icmp.type === type && (code === undefined || icmp.code === code);
}

function isMember(
  contents: Contents,
  spec: SetSpec,
  protocol: number,
  address: Address,
  port: number | undefined,
): boolean {
  const name = [...PROTOCOL_NUMBERS].find(([, number]) => number === protocol)?.[0] ?? String(protocol);
  const endpoint = `${formatAddress(address)},${name}:${port}`;
  switch (spec.kind) {
    case "selector":
      return netsOf(contents, spec.selector).some((net) => containsAddress(net, address));
    case "named-port":
      return portMembers(contents, spec).includes(endpoint);
    case "service":
      return spec.withPorts
        ? servicePorts(contents, spec.service).includes(endpoint)
        : serviceNets(contents, spec.service).includes(formatCidr(cidrOf(address)));
    case "node":
      return nodeMembers(contents, spec.selector).includes(formatCidr(cidrOf(address)));
  }
}
