/**
 * Policy for Service traffic in kube-proxy's IPVS mode. IPVS takes a packet at the input hook, translates its
 * destination and sends it again through the output hook, so the packet never reaches the forward hook:
 *
 *     filter-INPUT-EARLY ──> IPVS ─┬─ not a Service, or a backend on the host ──> filter-INPUT
 *     sets the tag                 │                                              clears the tag; host policy
 *                                  └─ any other backend ──> filter-OUTPUT-LATE ──> filter-POSTROUTING ──> SNAT
 *                                                           turns the tag into     clears the mark;
 *                                                           the relay mark         forward policy
 *
 * The tag is a value of the packet's priority, which only queueing disciplines read. A mark bit would not do until the
 * end of the output hook: IPVS selects `fwmark` services by the whole mark, and Felix, whose rules overlap with ours
 * during a migration, carries an endpoint's number from the input hook to the output hook in the upper bits.
 *
 * The rules do not need to know the Service addresses, or whether IPVS is in use. They rely on the postrouting hook
 * reporting the input interface, which it does since Linux 5.5.
 */
import type { RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { commented, layered, rule } from "./layer.ts";
import { recheckRules } from "./recheck/judge-chains.ts";
import {
  clearMark,
  equals,
  goto,
  inDirection,
  jump,
  marked,
  match,
  meta,
  RETURN,
  setMark,
  verdict,
} from "./statements.ts";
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

/** An arbitrary traffic control class. */
const TAG = 0xca11_ca11;
const TAGGED = equals(meta("priority"), TAG);
const HAS_PRIORITY = match(meta("priority"), "!=", { kind: "value", value: 0 });
const CLEAR_TAG: Statement = { kind: "set-priority", value: 0 };

/** Renders the rules of the input hook that precede IPVS. */
export function beforeIpvs({ podBridges }: Topology): RuleState[] {
  return [
    checkTunnelInput(CHAIN.tunnelPeers),
    ...(podBridges ? [checkTunnelInput(CHAIN.tunnelInput, BRIDGED_REPLY), rule(...BRIDGED_REPLY, goto(INPUT))] : []),
    rule({ kind: "set-priority", value: TAG }),
  ];
}

/** Renders the rules of the input hook that follow IPVS. Packets that reach them are for this host. */
export function afterIpvs({ marks }: DataplaneConfig, topology: Topology): RuleState[] {
  return [
    // While a standby table is active too, a packet passes this chain twice. Host policy in the first pass clears the
    // mark that identifies a tunnel's peer, so a second check would drop the packet. The next rule clears the
    // priority, so only the first pass finds one. Any value counts, in case another program has overwritten the tag.
    // A program that sets the priority to 0 between the two input chains turns the check off.
    checkTunnelInput(CHAIN.tunnelInput, [HAS_PRIORITY]),
    rule(CLEAR_TAG, clearMark(marks.drop)),
    ...recheckRules("input", topology),
    ...(topology.podBridges ? [rule(...BRIDGED_REPLY, verdict(RETURN))] : []),
    rule(jump(INPUT)),
  ];
}

/** The rules that exempt relayed packets from a chain of the output hook. A process can set the tag with SO_PRIORITY. */
export const SKIP_RELAYED: readonly RuleState[] = [
  rule(TAGGED, HAS_SOCKET, CLEAR_TAG),
  commented("Relayed by IPVS", TAGGED, verdict(RETURN)),
];

/** Renders the last rule of the output hook. Traffic shapers overwrite the priority in the postrouting hook. */
export function markRelayed({ marks }: DataplaneConfig): RuleState {
  return rule(TAGGED, CLEAR_TAG, setMark(marks.relay));
}

/**
 * Renders the rules of the postrouting hook that apply `action` to relayed packets. The host's own packets can have the
 * relay mark too, as from SO_MARK. They lose the mark, which would otherwise exempt them from the host's policy.
 */
export function whenRelayed({ marks }: DataplaneConfig, action: Statement): RuleState[] {
  return [
    rule(marked(marks.relay), HAS_SOCKET, clearMark(marks.relay)),
    commented("Relayed by IPVS", marked(marks.relay), action),
  ];
}
