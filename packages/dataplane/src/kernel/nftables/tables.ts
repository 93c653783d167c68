import type { Family } from "@bulrush/ip";
import { DesiredTable } from "./desired-table.ts";

/** The dataplane's desired tables by IP family. There is no IPv6 table if IPv6 is disabled. */
export type DesiredTables = ReadonlyMap<Family, DesiredTable>;

/** The name of the dataplane's main table in each IP family. */
export const TABLE_NAME = "calico";

/** The base chain through which the agent changes the domain name set. It filters no traffic. */
export const DOMAIN_UPDATE_HOOK = "cali-dns-OUTPUT";

/** True for the names of the dataplane's tables: `calico` and `calico-...`. */
export function isOwnTable(name: string): boolean {
  return name === TABLE_NAME || name.startsWith(`${TABLE_NAME}-`);
}

export function createDesiredTables(ipv6Support: boolean): DesiredTables {
  const tables = new Map<Family, DesiredTable>([[4, new DesiredTable("ip", TABLE_NAME)]]);
  if (ipv6Support) tables.set(6, new DesiredTable("ip6", TABLE_NAME));
  return tables;
}
