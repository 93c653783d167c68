import type { Family } from "@bulrush/ip";
import type { ChainState } from "@bulrush/nftables";
import { chain, commented } from "./layer.ts";
import { address, COUNTER, equals } from "./statements.ts";
import { CHAIN } from "./topology.ts";

/** A floating IP (`external`) and the workload address (`internal`) that it maps to. */
export interface FloatingIp {
  readonly external: string;
  readonly internal: string;
}

/**
 * Renders the floating IP chains. `cali-fip-dnat` translates a floating IP to its workload's address. `cali-fip-snat`
 * rewrites the source when a workload connects to its own floating IP, so that replies are translated too.
 */
export function floatingIpChains(floating: readonly FloatingIp[], family: Family): ChainState[] {
  return [
    chain(
      "nat",
      CHAIN.floatingDnat,
      floating.map(({ external, internal }) =>
        commented("Floating IP", equals(address("dst", family), external), COUNTER, {
          kind: "nat",
          type: "dnat",
          address: internal,
        }),
      ),
    ),
    chain(
      "nat",
      CHAIN.floatingSnat,
      floating.map(({ external, internal }) =>
        commented(
          "Floating IP hairpin",
          equals(address("dst", family), internal),
          equals(address("src", family), internal),
          COUNTER,
          { kind: "nat", type: "snat", address: external },
        ),
      ),
    ),
  ];
}
