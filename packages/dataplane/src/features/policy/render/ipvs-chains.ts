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
import { clearMark, goto, inDirection, jump, marked, match, meta, RETURN, setMark, verdict } from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { checkTunnelInput } from "./tunnel-guard.ts";
import { isPodBridge } from "./workload-match.ts";

/** The base chain of the input hook that precedes IPVS. */
export const EARLY_INPUT: string = layered("filter", "INPUT-EARLY");

const INPUT = layered("filter", CHAIN.input);

/**
 * Matches a bridged pod's replies to the host. They are filtered before IPVS, which may replace the source address by
 * which the pod is identified with a Service address.
 */
const BRIDGED_REPLY: readonly Statement[] = [isPodBridge("in"), inDirection("reply")];

/** Matches packets of a local process, because no user has the ID -1. IPVS detaches relayed packets from any socket. */
const HAS_SOCKET = match(meta("skuid"), "!=", { kind: "value", value: 0xffff_ffff });

/** Renders the rules of the input hook that precede IPVS. */
export function beforeIpvs({ marks }: DataplaneConfig, { podBridges }: Topology): RuleState[] {
  return [
    checkTunnelInput(CHAIN.tunnelPeers),
    ...(podBridges ? [rule(...BRIDGED_REPLY, goto(INPUT))] : []),
    rule(setMark(marks.relay)),
  ];
}

/** Renders the rules of the input hook that follow IPVS. Packets that reach them are for this host. */
export function afterIpvs({ marks }: DataplaneConfig, { podBridges }: Topology): RuleState[] {
  return [
    rule(clearMark(marks.relay)),
    ...(podBridges ? [rule(...BRIDGED_REPLY, verdict(RETURN))] : []),
    rule(jump(INPUT)),
  ];
}

/** Renders the rules that exempt relayed packets from a chain that is meant for the host's own packets. */
export function skipRelayed(config: DataplaneConfig): RuleState[] {
  return whenRelayed(config, verdict(RETURN));
}

/** Renders the rules of the postrouting hook that send relayed packets to `cali-relay`. */
export function filterRelayed(config: DataplaneConfig): RuleState[] {
  return whenRelayed(config, jump(layered("filter", CHAIN.relay)));
}

/**
 * Renders the rules that apply `action` to relayed packets. The host's own packets can have the relay mark too, from
 * SO_MARK or another program's rules. They lose the mark, which would otherwise exempt them from the host's policy.
 */
function whenRelayed({ marks }: DataplaneConfig, action: Statement): RuleState[] {
  return [
    rule(marked(marks.relay), HAS_SOCKET, clearMark(marks.relay)),
    commented("Relayed by IPVS", marked(marks.relay), action),
  ];
}
