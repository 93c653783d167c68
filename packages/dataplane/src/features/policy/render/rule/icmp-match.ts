import type { Statement } from "@bulrush/nftables";
import type { DataplaneRule, IcmpMatch } from "@bulrush/proto";
import type { PacketFields } from "../packet-fields.ts";
import { ct, equals, match, meta, payload } from "../statements.ts";
import { ALWAYS, anyOf, type FieldMatch, NEVER } from "./net-match.ts";
import { protocolLiteral } from "./protocol.ts";

const NO_FIELDS: readonly FieldMatch[] = [];

/**
 * Returns the matches for a rule's ICMP fields. Only the IP family's native ICMP protocol has a type: protocol 58
 * (ICMPv6) inside IPv4 is treated like any other protocol.
 *
 *     rule protocol    `icmp` matches              `not_icmp` matches
 *     unset            native ICMP of that type    other protocols, or native ICMP of another type
 *     native ICMP      that type                   other types
 *     other            no packet                   every packet
 */
export function matchIcmpFields(rule: DataplaneRule, packet: PacketFields): readonly FieldMatch[] {
  const { icmp, not_icmp: notIcmp, protocol } = rule;
  if (icmp === undefined && notIcmp === undefined) return NO_FIELDS;
  const nativeIcmp = packet.family === 4 ? "icmp" : "icmpv6";
  const isNative = protocol === undefined ? undefined : protocolLiteral(protocol) === nativeIcmp;
  const fields: FieldMatch[] = [];
  if (icmp !== undefined)
    fields.push(isNative === false ? NEVER : { kind: "all", statements: [compareType(icmp, "==", packet)] });
  if (notIcmp !== undefined) {
    const otherProtocol = match(meta("l4proto"), "!=", { kind: "value", value: nativeIcmp });
    const otherType = compareType(notIcmp, "!=", packet);
    if (isNative === false) fields.push(ALWAYS);
    else if (isNative === true || icmp !== undefined) fields.push({ kind: "all", statements: [otherType] });
    else fields.push(anyOf([[otherProtocol], [equals(meta("l4proto"), nativeIcmp), otherType]]));
  }
  return fields;
}

/** Matches an ICMP type and optional code. Both bytes form one comparison, so negation means "not (type and code)". */
function compareType(icmp: IcmpMatch, op: "==" | "!=", { family, isTracked }: PacketFields): Statement {
  if (isTracked) {
    // Conntrack keeps both in place of the destination port.
    const first = icmp.type * 256 + (icmp.code ?? 0);
    const right =
      icmp.code === undefined
        ? ({ kind: "range", first, last: first + 255 } as const)
        : ({ kind: "value", value: first } as const);
    return match(ct("original proto-dst"), op, right);
  }
  if (icmp.code === undefined)
    return match(payload(family === 4 ? "icmp type" : "icmpv6 type"), op, { kind: "value", value: icmp.type });
  return match(payload("icmp type-code"), op, { kind: "value", value: icmp.type * 256 + icmp.code });
}
