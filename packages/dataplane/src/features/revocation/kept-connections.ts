/** The rules keep a few denied connections. This module finds them among a survey's, to report them. It ends none. */
import { joinHostPort } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { ConntrackFlow } from "@bulrush/netlink";
import { isPickedUp, isReversibleUdp, reversed } from "../flow-evaluation/connection-state.ts";
import type { FlowEvaluator } from "../flow-evaluation/flow-evaluator.ts";
import type { ControlServers } from "./control-servers.ts";
import type { Survey } from "./survey.ts";

/** The text of a `ConnectionsKept` notice. */
export interface KeptNotice {
  readonly message: string;
  readonly remedy: string;
}

export interface KeptConnections {
  readonly notices: readonly KeptNotice[];
  /** The number of kept connections, apart from those to the agent's servers. */
  readonly uncertain: number;
}

/** Throws a NetlinkError if a route lookup fails. */
export function findKept({ examples }: Survey, servers: ControlServers, evaluator: FlowEvaluator): KeptConnections {
  const mayBeDenied = (flow: ConntrackFlow): boolean => evaluator.evaluate(flow).verdict !== "allow";
  const isDenied = (flow: ConntrackFlow): boolean => evaluator.evaluate(flow).verdict === "deny";
  const control = examples.control.find((flow) => evaluator.localAddresses.has(flow.original.source) && isDenied(flow));
  const pickedUp = examples.pickedUp.filter((flow) => mayBeDenied(flow) && !isDenied(reversed(flow)));
  const offloaded = examples.offloaded.filter(isDenied);
  const notices = [
    ...(control === undefined ? [] : [controlNotice(control, servers.roleOf(control))]),
    ...pickedUp.slice(0, 1).map((flow) => uncertainNotice(flow, "it is not known which end opened it")),
    ...offloaded.slice(0, 1).map((flow) => uncertainNotice(flow, "another program's flowtable forwards it")),
  ];
  return { notices, uncertain: pickedUp.length + offloaded.length };
}

/** Returns true for an open connection that policy denies and no exception keeps. Throws like {@link findKept}. */
export function isStopped(flow: ConntrackFlow, servers: ControlServers, evaluator: FlowEvaluator): boolean {
  const isDenied = (candidate: ConntrackFlow): boolean => evaluator.evaluate(candidate).verdict === "deny";
  if (flow.tcp?.isClosed === true || servers.roleOf(flow) !== undefined || !isDenied(flow)) return false;
  const mayBeReversed = isPickedUp(flow) || isReversibleUdp(flow);
  return !mayBeReversed || isDenied(reversed(flow));
}

function controlNotice({ reply }: ConntrackFlow, role = "a server"): KeptNotice {
  // Policy sees the backend of a Service.
  const backend = joinHostPort(reply.source, reply.sourcePort ?? 0);
  return {
    message: `Policy denies the host's connections to ${role} at ${backend}. The open ones are kept, so that a correction can arrive`,
    remedy: `Allow them, or delete the policy, before anything on the node restarts. See ${docsLink("how-to/troubleshooting.md#a-policy-locks-you-out-of-a-node")}`,
  };
}

function uncertainNotice({ original, protocol, reply }: ConntrackFlow, reason: string): KeptNotice {
  return {
    message: `Kept connections that policy may deny, such as ${original.source} to ${reply.source}, protocol ${protocol}, port ${reply.sourcePort ?? "none"}: ${reason}`,
    remedy: `See ${docsLink("how-to/change-policy.md#uncertain-verdicts")}`,
  };
}
