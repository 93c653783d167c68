import type { Family } from "@bulrush/ip";
import type { ChainState, RuleState } from "@bulrush/nftables";
import { localAddress } from "./local-address.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { chain, layered, rule } from "./layer.ts";
import { POOL_SETS } from "./nat-chains.ts";
import { builtInMatch } from "./rule/match-blocks.ts";
import type { SetLookup } from "./set-shape.ts";
import { address, COUNTER, jump, match, RETURN, verdict } from "./statements.ts";
import { CHAIN } from "./topology.ts";

/** ID of the IP set that contains the addresses of endpoints with a DSCP. */
export const DSCP_SET = "dscp-src-net";

/** Renders `cali-egress-dscp`, which has one rule per DSCP value and matches on source address. */
export function dscpChain(addresses: ReadonlyMap<number, readonly string[]>, family: Family): ChainState {
  const rules = [...addresses]
    .sort(([a], [b]) => a - b)
    .map(([dscp, elements]) =>
      rule(
        match(address("src", family), "==", { kind: "anonymous", elements: [...elements].sort() }),
        COUNTER,
        { kind: "set-dscp", family, dscp },
        verdict(RETURN),
      ),
    );
  return chain("mangle", CHAIN.egressDscp, rules);
}

/** Renders the jump to `cali-egress-dscp` for packets that leave the cluster from an endpoint with a DSCP. */
export function dscpRules(config: DataplaneConfig, family: Family, sets: SetLookup): RuleState[] {
  const clusterEgress = { src_ip_set_ids: [DSCP_SET], not_dst_ip_set_ids: [POOL_SETS.all] };
  const { before, condition } = builtInMatch(clusterEgress, family, sets, config.marks);
  const notLocal = localAddress("dst", "!=", config, family);
  return [...before, rule(...condition, notLocal, jump(layered("mangle", CHAIN.egressDscp)))];
}
