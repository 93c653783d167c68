import type { DataplaneState } from "@bulrush/calc";
import type { DataplaneRule, PortRange } from "@bulrush/proto";
import { setIdsOf } from "./change-impact.ts";

/** A class of packets that all rules treat identically, defined by protocol, ports and ICMP type. */
export interface Traffic {
  readonly protocol: string | number;
  /** A range of destination ports that all rules treat identically. Only the first port is evaluated. */
  readonly ports?: PortRange;
  readonly sourcePort?: number;
  readonly icmp?: { readonly type: number; readonly code?: number };
}

export interface TrafficClasses {
  readonly classes: readonly Traffic[];
  /** Explains which traffic was left out of the policy comparison, with one message for each limit that was reached. */
  readonly incomplete: readonly string[];
}

/** Maximum number of distinct destination port ranges to evaluate per protocol. */
const MAX_PORT_CLASSES = 500;
const MAX_SOURCE_PORT_CLASSES = 8;

const PORT_PROTOCOLS = ["tcp", "udp", "sctp"] as const;
const PROTOCOL_NAMES: ReadonlyMap<number, string> = new Map([
  [1, "icmp"],
  [6, "tcp"],
  [17, "udp"],
  [58, "icmp"],
  [132, "sctp"],
]);
/** An experimental protocol number (RFC 3692) that represents every protocol that no rule mentions. */
export const OTHER_PROTOCOL = 253;

/**
 * Partitions traffic into classes that the rules can distinguish: by protocol, ICMP type and code, and source and
 * destination port range. Ranges are split at the ports used by rules, named ports and Services.
 */
export function classifyTraffic(rules: readonly DataplaneRule[], states: readonly DataplaneState[]): TrafficClasses {
  const incomplete: string[] = [];
  const protocols = new Set<string | number>(["tcp", "udp", "icmp", OTHER_PROTOCOL]);
  const icmps = new Map<string, NonNullable<Traffic["icmp"]>>();
  for (const rule of rules) {
    for (const protocol of [rule.protocol, rule.not_protocol])
      if (protocol !== undefined) protocols.add(nameOf("number" in protocol ? protocol.number : protocol.name));
    for (const icmp of [rule.icmp, rule.not_icmp]) {
      if (icmp === undefined) continue;
      icmps.set(`${icmp.type}`, { type: icmp.type });
      if (icmp.code !== undefined) icmps.set(`${icmp.type} ${icmp.code}`, { type: icmp.type, code: icmp.code });
    }
  }
  for (const protocol of PORT_PROTOCOLS)
    if (rules.some((rule) => hasMember(rule, protocol, states))) protocols.add(protocol);
  const classes: Traffic[] = [];
  for (const protocol of protocols) {
    const portProtocol = PORT_PROTOCOLS.find((name) => name === protocol);
    if (portProtocol === undefined) {
      classes.push({ protocol });
      if (protocol === "icmp") for (const icmp of icmps.values()) classes.push({ protocol, icmp });
      continue;
    }
    const protocolRules = rules.filter((rule) => matchesProtocol(rule, portProtocol));
    const ports = intervals([
      ...protocolRules.flatMap((rule) => [...(rule.dst_ports ?? []), ...(rule.not_dst_ports ?? [])]),
      ...memberPorts(protocolRules, portProtocol, states, "destination"),
    ]);
    if (ports.length > MAX_PORT_CLASSES)
      incomplete.push(
        `${portProtocol}: ${MAX_PORT_CLASSES} of ${ports.length} destination port classes were evaluated`,
      );
    const sources = intervals([
      ...protocolRules.flatMap((rule) => [...(rule.src_ports ?? []), ...(rule.not_src_ports ?? [])]),
      ...memberPorts(protocolRules, portProtocol, states, "source"),
    ]);
    if (sources.length > MAX_SOURCE_PORT_CLASSES)
      incomplete.push(
        `${portProtocol}: ${MAX_SOURCE_PORT_CLASSES} of ${sources.length} source port classes were evaluated`,
      );
    for (const range of ports.slice(0, MAX_PORT_CLASSES))
      if (sources.length === 1) classes.push({ protocol, ports: range });
      else
        for (const { first } of sources.slice(0, MAX_SOURCE_PORT_CLASSES))
          classes.push({ protocol, ports: range, sourcePort: first });
  }
  return { classes, incomplete };
}

function nameOf(protocol: string | number): string | number {
  if (typeof protocol === "number") return PROTOCOL_NAMES.get(protocol) ?? protocol;
  const name = protocol.toLowerCase();
  return name === "icmpv6" ? "icmp" : name;
}

function matchesProtocol(rule: DataplaneRule, protocol: string): boolean {
  return (
    rule.protocol === undefined ||
    nameOf("number" in rule.protocol ? rule.protocol.number : rule.protocol.name) === protocol
  );
}

/** Splits ports 1-65535 into intervals that are each entirely inside or outside every given range. */
function intervals(ranges: readonly PortRange[]): readonly PortRange[] {
  const starts = new Set([1]);
  for (const { first, last } of ranges)
    for (const edge of [first, last + 1]) if (edge > 1 && edge <= 65535) starts.add(edge);
  const sorted = [...starts].sort((a, b) => a - b);
  return sorted.map((first, i) => ({ first, last: (sorted[i + 1] ?? 65536) - 1 }));
}

const SOURCE_SETS: ReadonlySet<string> = new Set(["src_named_port_ip_set_ids", "not_src_named_port_ip_set_ids"]);

/** Returns the `protocol` port numbers that occur in the members of the IP sets that `rules` reference. */
function memberPorts(
  rules: readonly DataplaneRule[],
  protocol: string,
  states: readonly DataplaneState[],
  side: "source" | "destination",
): readonly PortRange[] {
  const ids = new Set(
    rules.flatMap((rule) =>
      Object.entries(rule)
        .filter(([field]) => field.endsWith("_ids") && SOURCE_SETS.has(field) === (side === "source"))
        .flatMap(([, value]) => value as readonly string[]),
    ),
  );
  const ports = new Set<number>();
  for (const state of states)
    for (const id of ids) {
      const set = state.ipSets.get(id);
      if (set?.type !== "IP_AND_PORT") continue;
      for (const member of set.members) {
        const [, name, port] = /,([a-z]+):(\d+)$/.exec(member) ?? [];
        if (name === protocol) ports.add(Number(port));
      }
    }
  return [...ports].map((port) => ({ first: port, last: port }));
}

function hasMember(rule: DataplaneRule, protocol: string, states: readonly DataplaneState[]): boolean {
  return states.some((state) =>
    setIdsOf(rule).some((id) => {
      const set = state.ipSets.get(id);
      return set?.type === "IP_AND_PORT" && [...set.members].some((member) => member.includes(`,${protocol}:`));
    }),
  );
}
