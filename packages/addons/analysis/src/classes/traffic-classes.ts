import { type Exhaustive, getOrInsert } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { type Address, type Cidr, containsAddress, parseCidr } from "@bulrush/ip";
import type { DataplaneRule, DisplayFields, OnEachSide, PortRange, RuleProtocol } from "@bulrush/proto";
import { protocolNumber } from "@bulrush/verdict";
import { ALL_VALUES, splitRanges, type Traffic } from "./traffic-set.ts";

/** Destination port classes evaluated per protocol. With more, the result is marked incomplete. */
const MAX_PORT_CLASSES = 5000;
/** Source port classes evaluated per protocol. With more, the result is marked incomplete. */
const MAX_SOURCE_PORT_CLASSES = 8;

const PORT_PROTOCOLS = ["tcp", "udp", "sctp"] as const;
const SET_FIELDS = {
  destination: ["dst_named_port_ip_set_ids", "not_dst_named_port_ip_set_ids", "dst_ip_port_set_ids"],
  source: ["src_named_port_ip_set_ids", "not_src_named_port_ip_set_ids"],
} as const;

/** A condition that divides neither traffic nor endpoints into classes would hide a change from `diff`. */
type ClassifiedRule = Exhaustive<
  DataplaneRule,
  | `${"" | "not_"}${"protocol.name" | "protocol.number" | "icmp.type" | "icmp.code"}`
  | "dst_ip_port_set_ids"
  | OnEachSide<"ports.first" | "ports.last" | "named_port_ip_set_ids">
  // These depend on the ends of a flow, not on its traffic. See `AddressMemberships` and `Distinctions`.
  | OnEachSide<"net" | "ip_set_ids">
  | "action, ip_version, dst_domains"
  | DisplayFields
>;

/** A member of an IP set of addresses and ports. */
interface PortMember {
  readonly network: Cidr | undefined;
  readonly port: number;
}

/**
 * Partitions traffic into classes that given rules cannot distinguish. The states must not change while it is in use.
 */
export class TrafficClassifier {
  /** One message for each limit that made `classify` leave out traffic. */
  readonly incomplete: Set<string> = new Set();
  readonly #states: readonly DataplaneState[];
  /** The members of IP sets, by protocol and set ID. */
  readonly #members = new Map<string, readonly PortMember[]>();

  constructor(states: readonly DataplaneState[]) {
    this.#states = states;
  }

  /**
   * Splits traffic at the protocols, ICMP types and codes, and ports of `rules`, their named ports and Services.
   *
   * @param destinations If set, the classes hold only for traffic to these addresses, whose named ports are used.
   */
  classify(rules: readonly ClassifiedRule[], destinations?: readonly Address[]): readonly Traffic[] {
    return [
      ...PORT_PROTOCOLS.flatMap((protocol) => this.#portClasses(rules, protocol, destinations)),
      ...icmpClasses(rules),
      ...otherClasses(rules),
    ];
  }

  #portClasses(
    all: readonly DataplaneRule[],
    protocol: (typeof PORT_PROTOCOLS)[number],
    destinations: readonly Address[] | undefined,
  ): readonly Traffic[] {
    const rules = all.filter(
      (rule) => rule.protocol === undefined || numberOf(rule.protocol) === protocolNumber(protocol),
    );
    const sources = this.#splitPorts(rules, protocol, "source");
    const hasSourcePorts = sources.length > 1;
    return this.#splitPorts(rules, protocol, "destination", destinations).flatMap((ports) =>
      sources.map((sourcePorts) => ({ protocol, ports, ...(hasSourcePorts && { sourcePorts }) })),
    );
  }

  /** Splits one side's ports into the classes that `rules` distinguish. `addresses` limits whose named ports count. */
  #splitPorts(
    rules: readonly DataplaneRule[],
    protocol: string,
    side: keyof typeof SET_FIELDS,
    addresses?: readonly Address[],
  ): readonly (readonly PortRange[])[] {
    const prefix = side === "source" ? "src" : "dst";
    const lists = rules.flatMap((rule) => [rule[`${prefix}_ports`] ?? [], rule[`not_${prefix}_ports`] ?? []]);
    const isRelevant = ({ network }: PortMember): boolean =>
      !addresses || !network || addresses.some((address) => containsAddress(network, address));
    const setIds = new Set(rules.flatMap((rule) => SET_FIELDS[side].flatMap((field) => rule[field] ?? [])));
    const members = [...setIds].flatMap((id) => this.#membersOf(id, protocol).filter(isRelevant));
    const memberPorts = [...new Set(members.map(({ port }) => port))];
    const classes = groupPorts([...lists, ...memberPorts.map((port) => [single(port)])]);

    const limit = side === "source" ? MAX_SOURCE_PORT_CLASSES : MAX_PORT_CLASSES;
    if (classes.length > limit)
      this.incomplete.add(`${protocol}: ${limit} of ${classes.length} ${side} port classes were evaluated`);
    return classes.slice(0, limit);
  }

  #membersOf(id: string, protocol: string): readonly PortMember[] {
    const key = `${protocol} ${id}`;
    return getOrInsert(this.#members, key, () => {
      const members: PortMember[] = [];
      for (const state of this.#states)
        for (const member of state.ipSets.get(id)?.members ?? []) {
          // A member has the form "10.0.0.1,tcp:80".
          const [, address = "", name, port] = /^(.*),([a-z]+):(\d+)$/.exec(member) ?? [];
          if (name === protocol) members.push({ network: parseCidr(address), port: Number(port) });
        }
      return members;
    });
  }
}

/** Partitions all ports by the lists that contain them. A rule cannot tell the ports of one list apart. */
function groupPorts(lists: readonly (readonly PortRange[])[]): PortRange[][] {
  const distinct = [...new Map(lists.map((list) => [JSON.stringify(list), list])).values()];
  const ranges = splitRanges(ALL_VALUES.ports, distinct.flat());
  const positions = new Map(ranges.map(({ first }, position) => [first, position]));
  const containing = ranges.map((): number[] => []);
  for (const [index, list] of distinct.entries())
    for (const { first, last } of list) {
      // A list may start at port 0, which no range has.
      const start = positions.get(first) ?? 0;
      for (let i = start; (ranges[i]?.last ?? Infinity) <= last; i++) containing[i]?.push(index);
    }
  return [...Map.groupBy(ranges, (_, i) => containing[i]?.join()).values()];
}

function icmpClasses(rules: readonly DataplaneRule[]): readonly Traffic[] {
  const matches = rules.flatMap((rule) => [rule.icmp ?? [], rule.not_icmp ?? []].flat());
  if (matches.length === 0) return [{ protocol: "icmp" }];
  const types = matches.map(({ type }) => type);
  return partition(ALL_VALUES.icmpTypes, types).flatMap((icmpTypes) => {
    const matchesOfType = matches.filter(({ type }) => type === icmpTypes[0]?.first);
    const codes = matchesOfType.flatMap(({ code }) => code ?? []);
    return partition(ALL_VALUES.icmpCodes, codes).map((icmpCodes) => ({ protocol: "icmp", icmpTypes, icmpCodes }));
  });
}

function otherClasses(rules: readonly DataplaneRule[]): readonly Traffic[] {
  const mentioned = rules.flatMap((rule) => [rule.protocol ?? [], rule.not_protocol ?? []].flat().map(numberOf));
  return partition(ALL_VALUES.numbers, mentioned).map((numbers) => ({ protocol: "other", numbers }));
}

/** Partitions `whole` into one part for each of `values` that it contains, and one part for the rest. */
function partition(whole: readonly PortRange[], values: readonly number[]): readonly (readonly PortRange[])[] {
  const distinct = new Set(values);
  const ranges = splitRanges(whole, [...distinct].map(single));
  return [...Map.groupBy(ranges, ({ first }) => (distinct.has(first) ? first : "rest")).values()];
}

function numberOf(protocol: RuleProtocol): number {
  return "number" in protocol ? protocol.number : (protocolNumber(protocol.name) ?? 0);
}

function single(value: number): PortRange {
  return { first: value, last: value };
}
