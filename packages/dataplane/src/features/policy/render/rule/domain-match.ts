import type { Family } from "@bulrush/ip";
import type { Operand, Statement } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import type { DesiredTable } from "../../../../kernel/nftables/desired-table.ts";
import { shortHash } from "../names.ts";
import type { PacketFields } from "../packet-fields.ts";
import { addressKey, concat, destinationNotTranslated, hashParts, match } from "../statements.ts";

/**
 * The set of the addresses that pods have resolved. Its elements are `list ID . pod . address before DNAT . address
 * after DNAT`, so an address opens only in the rules that allow its name, and only for the pod that looked it up.
 */
export const DOMAIN_SET = "cali-dns";
/** Above the limits of 1,000 pods. The kernel's hint for the initial size has 16 bits, so nothing is preallocated. */
const MAX_ELEMENTS = 2 ** 22;

/** Defines the set, which is programmed only while a rule refers to it. */
export function defineDomainSet(table: DesiredTable, family: Family): void {
  const key = addressKey(family);
  table.set(DOMAIN_SET, ["mark", "mark", key, key, key], false, { timeout: true, size: MAX_ELEMENTS });
}

/** Identifies a list of patterns by 16 hexadecimal digits, which is too many for a tenant to match another's list. */
export function listId(patterns: readonly string[]): string {
  return shortHash(patterns.join());
}

/** Matches if the packet's source has resolved a name that matches one of the patterns to the packet's destination. */
export function matchDomainNames(patterns: readonly string[], fields: PacketFields): Statement {
  return lookUp(patterns, fields, "==", fields.address.dst);
}

/**
 * Returns the alternatives under which the port before DNAT may stand for the real one: there is no DNAT, or the address
 * belongs to a Service. Otherwise a tenant's `externalIPs` could translate an allowed port to any port of that address.
 */
export function matchOwnPort(patterns: readonly string[], fields: PacketFields): Statement[][] {
  return [[destinationNotTranslated()], [lookUp(patterns, fields, "!=", fields.beforeDnat.address)]];
}

function lookUp(patterns: readonly string[], fields: PacketFields, op: "==" | "!=", translated: Operand): Statement {
  const key = concat(...hashParts(listId(patterns)), fields.address.src, fields.beforeDnat.address, translated);
  return match(key, op, { kind: "set", name: DOMAIN_SET });
}

/** Makes destination port matches use the port that the client asked for, and not a Service's target port. */
export function withOriginalPort(statements: readonly Statement[], { beforeDnat, port }: PacketFields): Statement[] {
  return statements.map((statement) =>
    statement.kind === "match" && statement.left === port.dst ? { ...statement, left: beforeDnat.port } : statement,
  );
}

/** Splits a rule that has domain names into one that matches only by IP set, if it has any, and one only by name. */
export function splitByDestination(rule: DataplaneRule): DataplaneRule[] {
  const { dst_domains: _names, ...bySet } = rule;
  const { dst_ip_set_ids: sets = [], ...byName } = rule;
  return sets.length === 0 ? [byName] : [bySet, byName];
}
