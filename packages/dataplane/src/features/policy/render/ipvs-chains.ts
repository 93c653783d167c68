/**
 * Policy for Service traffic in kube-proxy's IPVS mode. IPVS takes a packet at the input hook, translates its
 * destination and sends it again through the output hook, so the packet never reaches the forward hook:
 *
 *     filter-INPUT-EARLY ──> IPVS ─┬─ not a Service, or a backend on the host ──> filter-INPUT
 *     sets the relay mark          │                                              clears the mark; host policy
 *                                  └─ any other backend ──> output hook ──> filter-POSTROUTING ──> SNAT
 *                                                           skipped         clears the mark; forward policy
 *
 * The rules do not need to know the Service addresses, or whether IPVS is in use. They rely on the postrouting hook
 * reporting the input interface, which it does since Linux 5.5.
 */
import type { RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { commented, layered, rule } from "./layer.ts";
import { clearMark, goto, inDirection, jump, marked, RETURN, setMark, verdict } from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { isPodBridge } from "./workload-match.ts";

const INPUT = layered("filter", CHAIN.input);

/**
 * Matches a bridged pod's replies to the host. They are filtered before IPVS, which may replace the source address by
 * which the pod is identified with a Service address.
 */
const BRIDGED_REPLY: readonly Statement[] = [isPodBridge("in"), inDirection("reply")];

/** Renders the rules of the input hook that precede IPVS. */
export function beforeIpvs({ marks }: DataplaneConfig, { podBridges }: Topology): RuleState[] {
  return [...(podBridges ? [rule(...BRIDGED_REPLY, goto(INPUT))] : []), rule(setMark(marks.relay))];
}

/** Renders the rules of the input hook that follow IPVS. Packets that reach them are for this host. */
export function afterIpvs({ marks }: DataplaneConfig, { podBridges }: Topology): RuleState[] {
  return [
    rule(clearMark(marks.relay)),
    ...(podBridges ? [rule(...BRIDGED_REPLY, verdict(RETURN))] : []),
    rule(jump(INPUT)),
  ];
}

/** Renders the rule that exempts relayed packets from a chain that is meant for the host's own packets. */
export function skipRelayed({ marks }: DataplaneConfig): RuleState {
  return commented("Relayed by IPVS", marked(marks.relay), verdict(RETURN));
}

/** Renders the rule of the postrouting hook that sends relayed packets to `cali-relay`. */
export function filterRelayed({ marks }: DataplaneConfig): RuleState {
  return commented("Relayed by IPVS", marked(marks.relay), jump(layered("filter", CHAIN.relay)));
}
