import type { Family } from "@bulrush/ip";
import type { ChainState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { dscpRules } from "./dscp-chain.ts";
import { whenRelayed } from "./ipvs-chains.ts";
import { chain, layered, rule } from "./layer.ts";
import { recheckRules } from "./recheck/judge-chains.ts";
import type { SetLookup } from "./set-shape.ts";
import { clearMark, destinationTranslated, established, jump, marked, RETURN, verdict } from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { allow } from "./verdicts.ts";

const LAYER = "mangle";

/** Renders the mangle prerouting chain, which applies pre-DNAT host endpoint policy. */
export function manglePreroutingChain(config: DataplaneConfig): ChainState {
  const { accept, all } = config.marks;
  return chain(LAYER, CHAIN.prerouting, [
    rule(established(), ...allow(LAYER, config)),
    rule(marked(accept), ...allow(LAYER, config)),
    rule(jump(layered(LAYER, CHAIN.fromHost))),
    rule(clearMark(all - accept)),
    rule(marked(accept), ...allow(LAYER, config)),
  ]);
}

/**
 * Renders the mangle postrouting chain. It sets the DSCP of packets that leave the cluster, and applies host
 * endpoint policy to the host's DNATed packets, which filter-OUTPUT skips.
 */
export function manglePostroutingChain(
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
  sets: SetLookup,
): ChainState {
  const { accept, pass, scratch0, scratch1 } = config.marks;
  const dscp = topology.dscp[family] ? dscpRules(config, family, sets) : [];
  if (!topology.hostEndpoints) return chain(LAYER, CHAIN.postrouting, dscp);
  return chain(LAYER, CHAIN.postrouting, [
    // The output hook leaves these packets to this one with the pass mark.
    ...recheckRules("translated", topology, marked(pass)),
    ...dscp,
    ...whenRelayed(config, verdict(RETURN)),
    rule(marked(accept), verdict(RETURN)),
    rule(clearMark(accept + pass + scratch0 + scratch1)),
    rule(destinationTranslated(), jump(layered(LAYER, CHAIN.toHost))),
    rule(marked(accept), verdict(RETURN)),
  ]);
}
