import type { PortRange } from "@bulrush/proto";
import type { Flow } from "@bulrush/verdict";

/** An inclusive range of ports, ICMP types, ICMP codes or protocol numbers. */
type Range = PortRange;

/**
 * The packets of one protocol that have any combination of the listed values. An absent list means all values.
 * "icmp" is ICMPv6 over IPv6, and "other" is every protocol that has no name here.
 */
export interface Traffic {
  readonly protocol: "tcp" | "udp" | "sctp" | "icmp" | "other";
  /** Destination ports, within 1-65535. */
  readonly ports?: readonly Range[];
  readonly sourcePorts?: readonly Range[];
  readonly icmpTypes?: readonly Range[];
  readonly icmpCodes?: readonly Range[];
  /** IP protocol numbers, for the protocol "other". */
  readonly numbers?: readonly Range[];
}

/** A set of packets. The functions of this file return disjoint entries in a form that is equal for equal sets. */
export type TrafficSet = readonly Traffic[];

type Field = Exclude<keyof Traffic, "protocol">;

const PORTS = [{ first: 1, last: 65535 }];
const BYTES = [{ first: 0, last: 255 }];

/** All values of each field. `numbers` omits 0, ICMP (1), TCP (6), UDP (17), ICMPv6 (58) and SCTP (132). */
export const ALL_VALUES: Readonly<Record<Field, readonly Range[]>> = {
  ports: PORTS,
  sourcePorts: PORTS,
  icmpTypes: BYTES,
  icmpCodes: BYTES,
  numbers: [
    { first: 2, last: 5 },
    { first: 7, last: 16 },
    { first: 18, last: 57 },
    { first: 59, last: 131 },
    { first: 133, last: 255 },
  ],
};

/** The two fields that describe a packet of each protocol. "other" has only one, so its second never has a list. */
const FIELDS: Readonly<Record<Traffic["protocol"], readonly [Field, Field]>> = {
  tcp: ["ports", "sourcePorts"],
  udp: ["ports", "sourcePorts"],
  sctp: ["ports", "sourcePorts"],
  icmp: ["icmpTypes", "icmpCodes"],
  other: ["numbers", "sourcePorts"],
};

const PROTOCOLS = Object.keys(FIELDS) as Traffic["protocol"][];

export const ALL_TRAFFIC: TrafficSet = PROTOCOLS.map((protocol) => ({ protocol }));

/** Returns whether a set in canonical form contains every packet. */
export function isAllTraffic(set: TrafficSet): boolean {
  return set.length === ALL_TRAFFIC.length && set.every((traffic) => Object.keys(traffic).length === 1);
}

/** Returns the union of entries, which may overlap, in canonical form. */
export function unionOf(entries: readonly Traffic[]): TrafficSet {
  return PROTOCOLS.flatMap((protocol) => {
    const [major, minor] = FIELDS[protocol];
    const own = entries.filter((traffic) => traffic.protocol === protocol);
    const cuts = own.flatMap((traffic) => traffic[minor] ?? []);
    const rows = splitRanges(ALL_VALUES[minor], cuts).map((row) => {
      const covering = own.filter((traffic) => intersectRanges(valuesOf(traffic, minor), [row]).length > 0);
      return { row, values: mergeRanges(covering.flatMap((traffic) => valuesOf(traffic, major))) };
    });
    return [...Map.groupBy(rows, ({ values }) => rangesText(values)).values()].flatMap((group) => {
      const values = group[0]?.values ?? [];
      if (values.length === 0) return [];
      const minorValues = mergeRanges(group.map(({ row }) => row));
      return [{ protocol, ...fieldUnlessAll(major, values), ...fieldUnlessAll(minor, minorValues) }];
    });
  });
}

/** Returns the packets that are in both sets, in canonical form. */
export function intersectionOf(a: TrafficSet, b: TrafficSet): TrafficSet {
  const intersect = (x: Traffic, y: Traffic): Traffic => {
    const common = FIELDS[x.protocol].map((field) => [field, intersectRanges(valuesOf(x, field), valuesOf(y, field))]);
    return { protocol: x.protocol, ...Object.fromEntries(common) };
  };
  return unionOf(a.flatMap((x) => b.filter((y) => y.protocol === x.protocol).map((y) => intersect(x, y))));
}

/** Returns the header fields of one packet of `traffic`. An unrestricted source port or ICMP type stays unset. */
export function samplePacket(traffic: Traffic): Pick<Flow, "protocol" | "port" | "sourcePort" | "icmp"> {
  const first = (field: Field): number => valuesOf(traffic, field)[0]?.first ?? 0;
  const { protocol } = traffic;
  if (protocol === "other") return { protocol: first("numbers") };
  if (protocol !== "icmp")
    return { protocol, port: first("ports"), ...(traffic.sourcePorts && { sourcePort: first("sourcePorts") }) };
  if (traffic.icmpTypes === undefined && traffic.icmpCodes === undefined) return { protocol };
  return { protocol, icmp: { type: first("icmpTypes"), code: first("icmpCodes") } };
}

/** Formats a set in canonical form, for example "TCP 80, 8000-8080; UDP 53" or "all traffic". */
export function trafficText(set: TrafficSet): string {
  if (isAllTraffic(set)) return "all traffic";
  const entryText = ({ protocol, ports, sourcePorts, icmpTypes, icmpCodes, numbers }: Traffic): string => {
    if (protocol === "other") return numbers === undefined ? "other protocols" : `protocol ${rangesText(numbers)}`;
    return [
      protocol.toUpperCase(),
      ports && rangesText(ports),
      sourcePorts && `from port ${rangesText(sourcePorts)}`,
      icmpTypes && `type ${rangesText(icmpTypes)}`,
      icmpCodes && `code ${rangesText(icmpCodes)}`,
    ]
      .filter((part) => part !== undefined)
      .join(" ");
  };
  return set.map(entryText).join("; ");
}

/** Splits `whole` into ranges that are each entirely inside or outside every one of `cuts`. */
export function splitRanges(whole: readonly Range[], cuts: readonly Range[]): readonly Range[] {
  const edges = [...new Set(cuts.flatMap(({ first, last }) => [first, last + 1]))].sort((a, b) => a - b);
  return whole.flatMap(({ first, last }) => {
    const starts = [first, ...edges.filter((edge) => edge > first && edge <= last)];
    return starts.map((start, i) => ({ first: start, last: (starts[i + 1] ?? last + 1) - 1 }));
  });
}

function valuesOf(traffic: Traffic, field: Field): readonly Range[] {
  return traffic[field] ?? ALL_VALUES[field];
}

function fieldUnlessAll(field: Field, ranges: readonly Range[]): Omit<Traffic, "protocol"> {
  return rangesText(ranges) === rangesText(ALL_VALUES[field]) ? {} : { [field]: ranges };
}

function rangesText(ranges: readonly Range[]): string {
  return ranges.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`)).join(", ");
}

function intersectRanges(a: readonly Range[], b: readonly Range[]): readonly Range[] {
  return a
    .flatMap((x) => b.map((y) => ({ first: Math.max(x.first, y.first), last: Math.min(x.last, y.last) })))
    .filter(({ first, last }) => first <= last);
}

function mergeRanges(ranges: readonly Range[]): readonly Range[] {
  const merged: { first: number; last: number }[] = [];
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous.last + 1) previous.last = Math.max(previous.last, last);
    else merged.push({ first, last });
  }
  return merged;
}
