import type { Family } from "@bulrush/ip";
import type { RuleState } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { rule } from "./layer.ts";
import { matchBlocks } from "./rule/match-blocks.ts";
import { ruleMatch } from "./rule/rule-match.ts";
import type { SetLookup } from "./set-shape.ts";
import { COUNTER, newFlow } from "./statements.ts";
import type { Topology } from "./topology.ts";
import { workloadMatches } from "./workload-match.ts";

/** ID of the cluster-wide IP set of pods in Istio's ambient mesh. The set exists only while ambient mode is enabled. */
export const AMBIENT_SET = "all-istio-weps";

/**
 * Renders the rules that set a DSCP on the first packet of a TCP connection to a local pod, to signal that both ends
 * are in the ambient mesh.
 */
export function ambientDscpRules(
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
  sets: SetLookup,
): RuleState[] {
  const meshTraffic: DataplaneRule = {
    action: "allow",
    ip_version: "ANY",
    protocol: { name: "tcp" },
    src_ip_set_ids: [AMBIENT_SET],
    dst_ip_set_ids: [AMBIENT_SET],
    rule_id: "",
  };
  const matched = ruleMatch(meshTraffic, family, sets);
  if (matched === undefined) return [];
  const { before, condition } = matchBlocks(matched.groups, config.marks);
  return [
    ...before,
    ...workloadMatches("out", config, topology, family).map((toWorkload) =>
      rule(newFlow(), ...toWorkload, ...condition, ...matched.statements, COUNTER, {
        kind: "set-dscp",
        family,
        dscp: config.IstioDSCPMark,
      }),
    ),
  ];
}
