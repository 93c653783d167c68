import type { Family } from "@bulrush/ip";
import { DesiredTable } from "./desired-table.ts";

/** The tables of one dataplane by family; `ip6` is missing where IPv6 is off. */
export type DesiredTables = ReadonlyMap<Family, DesiredTable>;

/** The table that is ours in each family. Foreign tables are never touched. */
export const TABLE_NAME = "calico";

/** True for the names of the dataplane's tables: `calico` and `calico-...`. */
export function isOwnTable(name: string): boolean {
  return name === TABLE_NAME || name.startsWith(`${TABLE_NAME}-`);
}

export function createDesiredTables(ipv6Support: boolean): DesiredTables {
  const tables = new Map<Family, DesiredTable>([[4, new DesiredTable("ip", TABLE_NAME)]]);
  if (ipv6Support) tables.set(6, new DesiredTable("ip6", TABLE_NAME));
  return tables;
}
