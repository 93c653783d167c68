import type { ConntrackFlow, FlowEntry } from "@bulrush/netlink";
import type { FlowEvaluator, Uncertain } from "./flow-evaluator.ts";
import { isIpvsFlow } from "./translation.ts";

/** Conntrack status bits IPS_SRC_NAT and IPS_DST_NAT. */
const TRANSLATED = 0x30;
/** Conntrack status bit IPS_ASSURED. A connection has it once its handshake is complete. */
const ASSURED = 4;
/** Conntrack status bit IPS_OFFLOAD. */
const OFFLOADED = 0x4000;
/** IANA protocol numbers. */
const TCP = 6;
const SCTP = 132;

/** Result of rechecking a flow. `delete` removes its conntrack entry; `block` stops its packets. */
export type FlowAction = "keep" | "delete" | "block";

/**
 * Decides whether to keep, delete or block a flow. The rules accept all established flows, so a denied flow continues
 * until it is terminated. Allowed flows are always kept, because deleting their entries would lose their NAT state.
 *
 * A denied flow is blocked unless conntrack may have recorded an allowed connection in reverse, which happens when the
 * first packet that it sees is a reply. That is assumed for a flow without NAT or a tracked handshake whose source port
 * does not exceed its destination port. Such a flow is uncertain if it is TCP. Otherwise its entry is deleted, and the
 * next packet in the allowed direction recreates it.
 */
export function decideAction(flow: ConntrackFlow, evaluator: FlowEvaluator): FlowAction | Uncertain {
  const result = evaluator.evaluate(flow);
  if (result.verdict === "uncertain") return result;
  if (result.verdict === "allow") return "keep";
  const { original, protocol, reply, status, tcp } = flow;
  // Closed connections often outnumber open ones, and must not fill the blocklist.
  if (tcp?.isClosed === true) return "delete";
  if (tcp?.sawHandshake === true) return "block";
  const { destinationPort = 0, sourcePort = 0 } = original;
  if ((status & TRANSLATED) !== 0 || isIpvsFlow(flow) || sourcePort > destinationPort) return "block";
  if (evaluator.evaluate({ ...flow, original: reply, reply: original }).verdict === "deny") return "block";
  return protocol === TCP ? { verdict: "uncertain", uncertainty: "it is not known which end opened it" } : "delete";
}

/**
 * Returns a blocked flow without its mark, which says that a domain name rule once admitted it. That is enough to
 * keep a flow whose name the agent has forgotten, but not to release one that policy has denied since.
 */
export function asBlocked(flow: ConntrackFlow): ConntrackFlow {
  return { ...flow, mark: 0 };
}

/** Returns true for a TCP connection or an SCTP association. */
export function isConnection({ protocol }: ConntrackFlow): boolean {
  return protocol === TCP || protocol === SCTP;
}

/** Returns true for an established TCP connection or SCTP association. */
export function isOpenConnection(flow: ConntrackFlow): boolean {
  return isConnection(flow) && (flow.status & ASSURED) !== 0 && flow.tcp?.isClosed !== true;
}

export function isOpenTcpConnection(flow: ConntrackFlow): boolean {
  return flow.protocol === TCP && isOpenConnection(flow);
}

/** Returns true if another program's flowtable forwards the flow's packets past all rules. */
export function isOffloaded({ status }: ConntrackFlow): boolean {
  return (status & OFFLOADED) !== 0;
}

/** Deletes an entry, and returns the error if that fails, so that one entry cannot protect the rest. */
export function tryDelete(entry: FlowEntry): unknown {
  try {
    entry.delete();
    return undefined;
  } catch (error) {
    return error;
  }
}
