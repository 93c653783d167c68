import { addressBytes } from "@bulrush/ip";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { AF_INET, AF_INET6 } from "./constants.ts";
import type { RoutingRule } from "./rule.ts";
import { addressText, badArgument, kernelFamily, mustCidr } from "./text-codec.ts";

/** Routing rule attribute types (linux/fib_rules.h). */
const FRA = {
  DST: 1,
  SRC: 2,
  IIFNAME: 3,
  PRIORITY: 6,
  FWMARK: 10,
  TABLE: 15,
  FWMASK: 16,
  OIFNAME: 17,
  PROTOCOL: 21,
} as const;
const FR_ACT_TO_TBL = 1;
const FIB_RULE_INVERT = 2;
const RULE_BODY_BYTES = 12;
/** RT_TABLE_UNSPEC. The header's table field has only 8 bits, so the table ID goes in the FRA_TABLE attribute. */
const TABLE_IN_ATTRIBUTE = 0;
const ALL_BITS = 0xffffffff;

/** Encodes the `struct fib_rule_hdr` of a rule dump request, in which only the family is set. */
export function writeRuleFilter(writer: MessageWriter, family: number): void {
  writeBody(writer, family, 0, 0, 0);
}

export function writeRule(writer: MessageWriter, rule: RoutingRule): void {
  const source = rule.source === undefined ? undefined : mustCidr(rule.source);
  if (source !== undefined && source.family !== rule.family) throw badArgument("routing rule source", rule.source);
  if (!(rule.table > 0 && rule.table <= ALL_BITS)) throw badArgument("routing table", rule.table);
  const invert = rule.invert === true ? FIB_RULE_INVERT : 0;
  writeBody(writer, kernelFamily(rule.family), source?.prefixLength ?? 0, FR_ACT_TO_TBL, invert);
  writer.attrU32(FRA.PRIORITY, rule.priority);
  writer.attrU32(FRA.TABLE, rule.table);
  if (source !== undefined) writer.attrBytes(FRA.SRC, addressBytes(source));
  if (rule.mark !== undefined) {
    writer.attrU32(FRA.FWMARK, rule.mark.value >>> 0);
    writer.attrU32(FRA.FWMASK, rule.mark.mask >>> 0);
  }
  if (rule.protocol !== undefined) writer.attrU8(FRA.PROTOCOL, rule.protocol);
}

/**
 * Decodes a routing rule. Returns `undefined` for unsupported rules: non-IP families, actions other than a table
 * lookup, and matches on destination or interface.
 */
export function decodeRule(message: MessageReader): RoutingRule | undefined {
  const addressFamily = message.u8(0);
  if (addressFamily !== AF_INET && addressFamily !== AF_INET6) return undefined;
  if (message.u8(7) !== FR_ACT_TO_TBL) return undefined;
  const attributes = message.attributes(RULE_BODY_BYTES);
  if ([FRA.DST, FRA.IIFNAME, FRA.OIFNAME].some((type) => attributes.find(type))) return undefined;
  const source = addressText(attributes.find(FRA.SRC)?.bytes());
  const value = attributes.find(FRA.FWMARK)?.u32();
  const protocol = attributes.find(FRA.PROTOCOL)?.u8() ?? 0;
  return {
    family: addressFamily === AF_INET ? 4 : 6,
    priority: attributes.find(FRA.PRIORITY)?.u32() ?? 0,
    table: attributes.find(FRA.TABLE)?.u32() ?? message.u8(4),
    ...((message.u32(8) & FIB_RULE_INVERT) !== 0 && { invert: true }),
    ...(source !== undefined && { source: `${source}/${message.u8(2)}` }),
    ...(protocol !== 0 && { protocol }),
    ...(value !== undefined && { mark: { value, mask: attributes.find(FRA.FWMASK)?.u32() ?? ALL_BITS } }),
  };
}

function writeBody(writer: MessageWriter, family: number, sourceLength: number, action: number, flags: number): void {
  writer.u8(family);
  writer.u8(0);
  writer.u8(sourceLength);
  writer.u8(0);
  writer.u8(TABLE_IN_ATTRIBUTE);
  writer.u8(0);
  writer.u8(0);
  writer.u8(action);
  writer.u32(flags);
}
