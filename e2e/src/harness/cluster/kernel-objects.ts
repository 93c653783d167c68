import { openRouteConnection } from "@bulrush/netlink";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import { openNftConnection } from "@bulrush/nftables";
import type { NetNamespace } from "../lab/namespace.ts";

/** Counts of the nftables objects, routes and neighbors in a host's kernel, summed over IPv4 and IPv6. */
export interface KernelObjects {
  readonly chains: number;
  readonly rules: number;
  readonly sets: number;
  readonly elements: number;
  readonly routes: number;
  readonly neighbors: number;
}

export function countKernelObjects(namespace: NetNamespace): KernelObjects {
  const nft = withNetworkNamespace(namespace.path, openNftConnection);
  const routes = namespace.run(() => openRouteConnection());
  try {
    const tables = (["ip", "ip6"] as const).flatMap((family) => nft.readTable(family, "calico") ?? []);
    const sum = (count: (table: (typeof tables)[number]) => number): number =>
      tables.reduce((total, table) => total + count(table), 0);
    const sizes = (collections: Iterable<{ readonly elements: Iterable<unknown> }>): number =>
      [...collections].reduce((total, { elements }) => total + [...elements].length, 0);
    return {
      // A base chain that is no longer needed stays, without rules.
      chains: sum(({ chains }) => [...chains.values()].filter(({ base, rules }) => !base || rules.length > 0).length),
      rules: sum(({ chains }) => [...chains.values()].reduce((total, { rules }) => total + rules.length, 0)),
      sets: sum(({ sets, maps }) => sets.size + maps.size),
      elements: sum(({ sets, maps }) => sizes(sets.values()) + sizes(maps.values())),
      routes: routes.routes().length,
      neighbors: routes.neighbors().length,
    };
  } finally {
    routes.close();
    nft.close();
  }
}
