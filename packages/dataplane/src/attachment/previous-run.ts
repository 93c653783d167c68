import type { NftConnection } from "@bulrush/nftables";
import { TABLE_NAME } from "../desired/tables.ts";
import { layered } from "../render/layer.ts";
import { endpointChain } from "../render/names.ts";
import { CHAIN } from "../render/topology.ts";
import { POD_SETS } from "../render/workload-match.ts";

/** The bindings of the agent's previous run, by interface name. */
export interface PreviousRun {
  /** Interfaces that had an endpoint. */
  readonly bound: ReadonlySet<string>;
  /** Veths and bridges that were known to carry only pods. */
  readonly podInterfaces: ReadonlySet<string>;
  /** The bridge port of each bridged pod address. */
  readonly portByAddress: ReadonlyMap<string, string>;
}

/**
 * Recovers the previous bindings from the ruleset, which lasts exactly as long as the interfaces that it names.
 * Returns `undefined` if the kernel has no ruleset. Throws an NftError if it cannot be read.
 */
export function readPreviousRun(nft: NftConnection): PreviousRun | undefined {
  const ipv4 = nft.readTable("ip", TABLE_NAME);
  if (ipv4 === undefined) return undefined;
  const dispatch = layered("filter", CHAIN.fromWorkload);
  const bound = new Set(ipv4.maps.get(dispatch)?.elements.keys());
  const portByChain = new Map(
    [...bound].map((name) => [layered("filter", endpointChain("workload", "egress", name)), name]),
  );
  const portByAddress = new Map<string, string>();
  for (const table of ipv4.sets.has(POD_SETS.bridges) ? [ipv4, nft.readTable("ip6", TABLE_NAME)] : [])
    for (const [address, verdict] of table?.maps.get(`${dispatch}-bridged`)?.elements ?? []) {
      const port = "chain" in verdict ? portByChain.get(verdict.chain) : undefined;
      if (port !== undefined) portByAddress.set(address, port);
    }
  return { bound, podInterfaces: ipv4.sets.get(POD_SETS.interfaces)?.elements ?? new Set(), portByAddress };
}
