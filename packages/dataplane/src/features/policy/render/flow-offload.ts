import type { Family } from "@bulrush/ip";
import type { FlowtableState, RuleState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { rule } from "./layer.ts";
import { setName } from "./names.ts";
import { address, established, inDirection, inInterfaces, notInSet, outInterfaces } from "./statements.ts";

/** Name of the flowtable in each IP family's table. */
const FLOW_TABLE = "calico";

/** Returns the name of the set of addresses that are excluded from flow offload. */
export function offloadExceptions(family: Family): string {
  return setName(family, "no-flow-offload");
}

export function flowTable(family: Family): FlowtableState {
  return { name: FLOW_TABLE, except: offloadExceptions(family) };
}

/**
 * Renders the rules that offload established workload flows to the flowtable. They must follow the admin-down chain and
 * precede the endpoint chains, which accept established flows.
 */
export function flowOffloadRules(config: DataplaneConfig, family: Family): RuleState[] {
  if (!config.flowOffload) return [];
  const exceptions = offloadExceptions(family);
  const statements: RuleState["statements"] = [
    established(),
    // The replies of an IPVS connection are forwarded too. The flowtable would bypass their translation.
    inDirection("original"),
    notInSet(address("src", family), exceptions),
    notInSet(address("dst", family), exceptions),
    { kind: "flow-offload", flowtable: FLOW_TABLE },
  ];
  return config.InterfacePrefix.flatMap((prefix) => [
    rule(inInterfaces(prefix), ...statements),
    rule(outInterfaces(prefix), ...statements),
  ]);
}
