import { must } from "@bulrush/base";
import {
  type Cidr,
  type Family,
  formatAddress,
  formatCidr,
  isHostCidr,
  maskCidr,
  outermostCidrs,
  parseCidr,
} from "@bulrush/ip";
import type { Statement } from "@bulrush/nftables";
import { constantSet } from "../../../../kernel/nftables/constant-set.ts";
import { address, addressKey, inNet, match, notInNet, type Side } from "../statements.ts";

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

function netsOfFamily(nets: readonly string[], family: Family): Cidr[] {
  const cidrs: Cidr[] = [];
  for (const net of nets) {
    const cidr = must(parseCidr(net), `a valid CIDR instead of "${net}"`);
    if (cidr.family === family) cidrs.push(maskCidr(cidr));
  }
  return cidrs;
}

/** Returns the distinct CIDRs, or undefined if there are too many to compare one by one. */
function inlineNets(nets: readonly Cidr[]): string[] | undefined {
  const texts = new Set<string>();
  for (const net of nets) if (texts.add(formatCidr(net)).size > MAX_INLINE_NETS) return undefined;
  return [...texts];
}

function lookUpNets(side: Side, op: "==" | "!=", nets: readonly Cidr[], family: Family): FieldMatch {
  const disjoint = outermostCidrs(nets);
  const elements = disjoint.map((net) => (isHostCidr(net) ? formatAddress(net) : formatCidr(net)));
  const set = constantSet("cali-nets", addressKey(family), !disjoint.every(isHostCidr), elements);
  return { kind: "all", statements: [match(address(side, family), op, set)] };
}

const isCatchAll = (net: Cidr): boolean => net.prefixLength === 0;

/** Matches addresses in any of the CIDRs. A list that has only CIDRs of the other IP family matches nothing. */
export function matchNets(side: Side, nets: readonly string[] | undefined, family: Family): FieldMatch {
  if (nets === undefined || nets.length === 0) return ALWAYS;
  const familyNets = netsOfFamily(nets, family);
  if (familyNets.some(isCatchAll)) return ALWAYS;
  const inline = inlineNets(familyNets);
  if (inline === undefined) return lookUpNets(side, "==", familyNets, family);
  return anyOf(inline.map((net) => [inNet(address(side, family), net)]));
}

/**
 * Matches addresses outside all of the CIDRs. A list that contains a /0, or only CIDRs of the other IP family, matches
 * nothing.
 */
export function matchNoNets(side: Side, nets: readonly string[] | undefined, family: Family): FieldMatch {
  if (nets === undefined || nets.length === 0) return ALWAYS;
  const familyNets = netsOfFamily(nets, family);
  if (familyNets.length === 0 || familyNets.some(isCatchAll)) return NEVER;
  const inline = inlineNets(familyNets);
  if (inline === undefined) return lookUpNets(side, "!=", familyNets, family);
  return { kind: "all", statements: inline.map((net) => notInNet(address(side, family), net)) };
}
