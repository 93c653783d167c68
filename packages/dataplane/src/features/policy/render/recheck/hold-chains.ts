/**
 * The chains that stop the packets of a denied connection. Related policies arrive one by one, often a default deny before its
 * allow rules, and a reset cannot be undone. So the packets are first only dropped, and the conntrack entry stays.
 *
 *     first denied packet ──> held ──35 s──> denied ──next TCP packet──> ended: both ends get resets
 *              any allowed packet <────────────┘
 *
 * A close without data always passes. These sets decide only how a denied packet is stopped, never whether it is denied.
 */
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import { layered, rule } from "../layer.ts";
import { dropAs } from "../named-drop.ts";
import {
  ACCEPT,
  clearMark,
  COUNTER,
  goto,
  inDirection,
  inSet,
  jump,
  marked,
  notInSet,
  RETURN,
  verdict,
} from "../statements.ts";
import { isPodBridge } from "../workload-match.ts";
import type { RecheckInput } from "./path-chains.ts";
import { isUnknownPod } from "./pod-dispatch.ts";
import { flowKey, forget, HAS_FLOW_KEY, headerKey, LEASE_KEY, pathKey, remember, STATE } from "./sets.ts";
import { CLOSES, FLAG, hasFlag, IS_TCP, lacksFlags, NO_DATA_CHAIN } from "./tcp.ts";

export const HOLD_CHAINS = {
  /** Stops a denied packet, or returns if it may pass. */
  deny: layered("conn", "cali-deny"),
  /** Like `deny`, for the postrouting hook, at which the kernel cannot answer. The next packet meets `resetEnded` earlier. */
  denyLate: layered("conn", "cali-deny-late"),
  /** Answers the packets of ended connections with a reset, and returns for all others. */
  resetEnded: layered("conn", "cali-reset-ended"),
  /** Its first rule counts the connections that have been denied. */
  start: layered("conn", "cali-start-hold"),
  /** Forgets that a connection was denied. */
  release: layered("conn", "cali-release"),
  /** Makes the replies share the fate of the client's packet. */
  dropReplyVerdict: layered("conn", "cali-drop-reply-verdict"),
} as const;

const TRACK = layered("conn", "cali-track-denial");
const RESET = layered("conn", "cali-reset");
const RESET_RECEIVER = layered("conn", "cali-reset-receiver");

export function holdChains(input: RecheckInput): ChainState[] {
  const flow = flowKey(input.family);
  const release = [STATE.denied, STATE.held, STATE.ended].map((set) => forget(set, flow));
  return [
    denyChain(HOLD_CHAINS.deny, [goto(RESET)], input),
    denyChain(HOLD_CHAINS.denyLate, dropAs("revoked-connection"), input),
    ...trackingChains(input),
    ...resetChains(input),
    { name: HOLD_CHAINS.release, rules: [rule(HAS_FLOW_KEY, ...release)] },
  ];
}

/** Renders a chain for denied packets. `reset` ends a connection whose grace period is over. */
function denyChain(name: string, reset: readonly Statement[], { config, family }: RecheckInput): ChainState {
  const { all, scratch0 } = config.marks;
  const flow = flowKey(family);
  const isOverdue = [
    IS_TCP,
    inSet(flow, STATE.denied.name),
    notInSet(flow, STATE.held.name),
    inSet(LEASE_KEY, STATE.lease.name),
  ];
  const rules = [
    rule(jump(TRACK)),
    rule(clearMark(all), ...CLOSES, jump(NO_DATA_CHAIN)),
    rule(marked(scratch0), clearMark(all), verdict(RETURN)),
    rule(...isOverdue, remember(STATE.ended, flow)),
    // One packet can reset only one end. The sender retransmits, so the end that would wait forever goes first.
    rule(...isOverdue, jump(RESET_RECEIVER)),
    rule(...isOverdue, ...reset),
    rule(IS_TCP, inSet(flow, STATE.ended.name), ...reset),
    rule(...dropAs("revoked-connection")),
  ];
  return { name, rules };
}

/** Renders the chains that record a denied packet in the sets. */
function trackingChains({ config, family }: RecheckInput): ChainState[] {
  const flow = flowKey(family);
  const own = headerKey(family, "own");
  const track = [
    rule(inDirection("original"), jump(HOLD_CHAINS.dropReplyVerdict)),
    // If `held` is full, the rule ends there, so that no connection loses its grace period.
    rule(
      HAS_FLOW_KEY,
      notInSet(flow, STATE.denied.name),
      remember(STATE.held, flow),
      remember(STATE.denied, flow),
      jump(HOLD_CHAINS.start),
    ),
    rule(HAS_FLOW_KEY, inSet(flow, STATE.denied.name), remember(STATE.denied, flow)),
    // An end that sends data gets its own reset, so it waits for none.
    rule(...hasFlag(FLAG.psh), forget(STATE.awaited, headerKey(family, "opposite"))),
    rule(...hasFlag(FLAG.fin), inSet(flow, STATE.held.name), remember(STATE.awaited, own)),
    // A pod whose endpoint is deleted will not live to retransmit the data before its FIN.
    rule(isUnknownPod(config.marks), ...hasFlag(FLAG.fin), remember(STATE.ended, flow)),
    // A reset closes the conntrack entry, but a client that ignores it must not go on with a new one.
    rule(...hasFlag(FLAG.rst), remember(STATE.ended, flow)),
  ];
  // A server's FIN can be stuck behind its dropped data, so a client that only listens always counts as waiting.
  const start = [rule(COUNTER), rule(IS_TCP, inDirection("reply"), remember(STATE.awaited, own))];
  return [
    { name: TRACK, rules: track },
    { name: HOLD_CHAINS.start, rules: start },
    // A chain of its own, because the agent writes every chain that uses this set again when it empties the set.
    { name: HOLD_CHAINS.dropReplyVerdict, rules: [rule(forget(STATE.allowedReplies, pathKey("original")))] },
  ];
}

function resetChains({ family, topology }: RecheckInput): ChainState[] {
  // The kernel sends the reset for a bridged pod straight to its port, without undoing NAT.
  const undoNat = (["original", "reply"] as const).map(
    (direction): RuleState =>
      rule(IS_TCP, isPodBridge("in"), inDirection(direction), { kind: "restore-destination", family, direction }),
  );
  // An entry that conntrack has created again has the ends in either order.
  const resetEnded = (["conn", "mirror"] as const).map((view) =>
    rule(...lacksFlags(FLAG.syn + FLAG.rst), inSet(flowKey(family, view), STATE.ended.name), goto(RESET)),
  );
  const own = headerKey(family, "own");
  const isAwaited = [IS_TCP, inSet(own, STATE.awaited.name)];
  return [
    // A chain of its own, because nft cannot load its listing of a rule with both the flow key and a TCP header.
    {
      name: RESET_RECEIVER,
      rules: [rule(...isAwaited, forget(STATE.awaited, own), { kind: "set-reset-flag" }, verdict(ACCEPT))],
    },
    { name: RESET, rules: [...(topology.podBridges ? undoNat : []), rule(...dropAs("revoked-connection", "rst"))] },
    { name: HOLD_CHAINS.resetEnded, rules: resetEnded },
  ];
}
