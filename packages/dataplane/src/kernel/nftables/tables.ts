import type { Family } from "@bulrush/ip";
import { DesiredTable } from "./desired-table.ts";

/** The dataplane's desired tables by IP family. There is no IPv6 table if IPv6 is disabled. */
export type DesiredTables = ReadonlyMap<Family, DesiredTable>;

/** The name of the dataplane's main table in each IP family. */
export const TABLE_NAME = "calico";

/** The chains through which the agent changes the domain name set (domain-set.ts). */
export const DOMAIN_UPDATE_CHAINS = {
  /** The base chain that receives an update. */
  receive: "cali-dns-OUTPUT",
  /** The regular chain that changes the set. */
  apply: "cali-dns-update",
  /** The base chain that drops an update after every table has applied it. */
  acknowledge: "cali-dns-OUTPUT-LATE",
} as const;

/** Returns true for the {@link DOMAIN_UPDATE_CHAINS}, which filter no traffic. */
export function isDomainUpdateChain(name: string): boolean {
  const { receive, apply, acknowledge } = DOMAIN_UPDATE_CHAINS;
  return name === receive || name === apply || name === acknowledge;
}

/** The base chain through which the agent allows resets (render/recheck/lease.ts). */
export const LEASE_CHAIN = "conn-LEASE";

const HOOKS = ["prerouting", "input", "forward", "output", "postrouting"];

/**
 * The names that base chains can have in the dataplane's tables. No rule leads to an empty base chain, so a read-back
 * asks for these by name. Any other name makes it list the chains of all programs. Kernel tests check the list.
 */
export const BASE_CHAIN_NAMES: readonly string[] = [
  ...HOOKS,
  ...["raw", "mangle", "filter", "nat"].flatMap((layer) => HOOKS.map((hook) => `${layer}-${hook.toUpperCase()}`)),
  "filter-INPUT-EARLY",
  "filter-INPUT-LATE",
  "filter-OUTPUT-LATE",
  "filter-POSTROUTING-LATE",
  "filter-INPUT-TUNNEL",
  "filter-PREROUTING-RESET",
  LEASE_CHAIN,
  "filter-PREROUTING-TUNNEL",
  DOMAIN_UPDATE_CHAINS.receive,
  DOMAIN_UPDATE_CHAINS.acknowledge,
  "queries",
  "replies",
  "local-replies",
];

/** True for the names of the dataplane's tables: `calico` and `calico-...`. */
export function isOwnTable(name: string): boolean {
  return name === TABLE_NAME || name.startsWith(`${TABLE_NAME}-`);
}

export function createDesiredTables(ipv6Support: boolean): DesiredTables {
  const tables = new Map<Family, DesiredTable>([[4, new DesiredTable("ip", TABLE_NAME)]]);
  if (ipv6Support) tables.set(6, new DesiredTable("ip6", TABLE_NAME));
  return tables;
}
