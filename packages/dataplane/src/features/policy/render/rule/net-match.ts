import { assert } from "@bulrush/base";
import { type Cidr, type Family, formatAddress, formatCidr, isHostCidr } from "@bulrush/ip";
import type { Statement } from "@bulrush/nftables";
import { type FamilyNets, netList } from "@bulrush/verdict/node";
import { constantSet } from "../../../../kernel/nftables/constant-set.ts";
import type { PacketFields } from "../packet-fields.ts";
import { addressKey, inNet, match, notInNet, type Side } from "../statements.ts";

/**
 * Maximum number of CIDRs that are compared one by one. Longer lists use an nftables set, which costs the kernel more
 * to program than a few comparisons.
 */
export const MAX_INLINE_NETS = 4;

/** The condition that one field of a policy rule places on packets of one IP family. */
export type FieldMatch =
  /** No packet of the IP family can match, so the rule is omitted. */
  | { readonly kind: "never" }
  /** A packet must match all of these nftables statements. An empty list matches every packet. */
  | { readonly kind: "all"; readonly statements: readonly Statement[] }
  /** At least one of two or more alternatives must match. Each alternative is an AND of statements. */
  | { readonly kind: "any"; readonly alternatives: readonly (readonly Statement[])[] };

export const ALWAYS: FieldMatch = { kind: "all", statements: [] };
export const NEVER: FieldMatch = { kind: "never" };

/** Returns the OR of the alternatives, simplified if there are fewer than two. */
export function anyOf(alternatives: readonly (readonly Statement[])[]): FieldMatch {
  const [only, second] = alternatives;
  if (only === undefined) return NEVER;
  return second === undefined ? { kind: "all", statements: only } : { kind: "any", alternatives };
}

/** Returns undefined if the list has no CIDR of the family. Throws if an entry is malformed. */
function netsOfFamily(nets: readonly string[], family: Family): FamilyNets | undefined {
  const list = netList(nets);
  assert(list.malformed === undefined, `Expected a valid CIDR instead of "${list.malformed}"`);
  return list[family];
}

function lookUpNets(side: Side, op: "==" | "!=", disjoint: readonly Cidr[], fields: PacketFields): FieldMatch {
  const elements = disjoint.map((net) => (isHostCidr(net) ? formatAddress(net) : formatCidr(net)));
  const set = constantSet("cali-nets", addressKey(fields.family), !disjoint.every(isHostCidr), elements);
  return { kind: "all", statements: [match(fields.address[side], op, set)] };
}

/** Matches addresses in any of the CIDRs. A list that has only CIDRs of the other IP family matches nothing. */
export function matchNets(side: Side, nets: readonly string[] | undefined, fields: PacketFields): FieldMatch {
  if (nets === undefined || nets.length === 0) return ALWAYS;
  const ofFamily = netsOfFamily(nets, fields.family);
  if (ofFamily === undefined) return NEVER;
  const { cidrs, isEverything } = ofFamily;
  if (isEverything) return ALWAYS;
  if (cidrs.length > MAX_INLINE_NETS) return lookUpNets(side, "==", cidrs, fields);
  return anyOf(cidrs.map((net) => [inNet(fields.address[side], formatCidr(net))]));
}

/**
 * Matches addresses outside all of the CIDRs. A list that contains a /0, or only CIDRs of the other IP family, matches
 * nothing.
 */
export function matchNoNets(side: Side, nets: readonly string[] | undefined, fields: PacketFields): FieldMatch {
  if (nets === undefined || nets.length === 0) return ALWAYS;
  const ofFamily = netsOfFamily(nets, fields.family);
  if (ofFamily === undefined || ofFamily.isEverything) return NEVER;
  const { cidrs } = ofFamily;
  if (cidrs.length > MAX_INLINE_NETS) return lookUpNets(side, "!=", cidrs, fields);
  return { kind: "all", statements: cidrs.map((net) => notInNet(fields.address[side], formatCidr(net))) };
}
