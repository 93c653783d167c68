import { assert } from "@bulrush/base";
import type { Operand, Right, Statement } from "@bulrush/nftables";
import type { PortRange } from "@bulrush/proto";
import { constantSet } from "../../../../kernel/nftables/constant-set.ts";
import type { PacketFields } from "../packet-fields.ts";
import type { SetLookup } from "../set-shape.ts";
import { hasValue, inSet, match, meta, notInSet, type Side } from "../statements.ts";
import { anyOf, ALWAYS, type FieldMatch } from "./net-match.ts";

/**
 * Maximum number of ports in a plain nftables set; longer lists use an interval set. The kernel stores a plain port set
 * as a bitmap, which takes quadratic time to fill: 5 s for 30,000 ports.
 */
const MAX_BITMAP_PORTS = 64;

/** Sorts port ranges and merges overlaps, because the kernel rejects overlapping ranges in a set. */
export function mergePorts(ports: readonly PortRange[]): PortRange[] {
  const merged: PortRange[] = [];
  for (const range of ports.toSorted((a, b) => a.first - b.first || a.last - b.last)) {
    const last = merged.at(-1);
    if (last !== undefined && range.first <= last.last)
      merged[merged.length - 1] = { first: last.first, last: Math.max(last.last, range.last) };
    else merged.push({ first: range.first, last: range.last });
  }
  return merged;
}

/** Returns one nftables match statement for the whole port list, or no statements if the list is empty. */
function comparePorts(operand: Operand, op: "==" | "!=", ports: readonly PortRange[] = []): Statement[] {
  return ports.length === 0 ? [] : [match(operand, op, portsOperand(mergePorts(ports)))];
}

function portsOperand(ranges: readonly PortRange[]): Right {
  const [only, second] = ranges;
  if (only !== undefined && second === undefined)
    return only.first === only.last
      ? { kind: "value", value: only.first }
      : { kind: "range", first: only.first, last: only.last };
  const interval = ranges.length > MAX_BITMAP_PORTS || ranges.some(({ first, last }) => first !== last);
  const elements = ranges.map(({ first, last }) => {
    // Validate the ports now. An error during the later encoding of the nftables transaction could not be traced to
    // this policy rule.
    assert(
      first === (first & 0xffff) && last === (last & 0xffff) && first <= last,
      () => `Invalid ports ${first}-${last}`,
    );
    return first === last ? `${first}` : `${first}-${last}`;
  });
  return constantSet("cali-ports", "inet_service", interval, elements);
}

/** Matches packets whose source or destination port is any of the numeric or named ports. */
export function matchPorts(
  side: Side,
  ports: readonly PortRange[] | undefined,
  namedSetIds: readonly string[] | undefined,
  fields: PacketFields,
  sets: SetLookup,
): FieldMatch {
  if (ports === undefined && namedSetIds === undefined) return ALWAYS;
  const [only] = ports ?? [];
  if (ports?.length === 1 && only !== undefined && only.first === only.last && (namedSetIds?.length ?? 0) === 0)
    return { kind: "all", statements: [hasValue(fields.port[side], only.first)] };
  const alternatives = comparePorts(fields.port[side], "==", ports).map((statement) => [statement]);
  for (const id of namedSetIds ?? [])
    for (const name of sets(id).names) alternatives.push([inSet(fields.addressAndPort[side], name)]);
  return alternatives.length === 0 ? ALWAYS : anyOf(alternatives);
}

/** Matches packets whose source or destination port is none of the numeric or named ports. */
export function matchNoPorts(
  side: Side,
  ports: readonly PortRange[] | undefined,
  namedSetIds: readonly string[] | undefined,
  fields: PacketFields,
  sets: SetLookup,
): Statement[] {
  if (ports === undefined && namedSetIds === undefined) return [];
  return [
    ...comparePorts(fields.port[side], "!=", ports),
    ...(namedSetIds ?? []).flatMap((id) => sets(id).names.map((name) => notInSet(fields.addressAndPort[side], name))),
  ];
}

/** Matches TCP, UDP and SCTP, whose headers start with the source and destination ports. */
export function matchPortProtocols(): Statement {
  return match(meta("l4proto"), "==", constantSet("cali-protocols", "inet_proto", false, ["tcp", "udp", "sctp"]));
}
