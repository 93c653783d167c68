import type { ConntrackFlow } from "@bulrush/netlink";
import type { FlowCounts, FlowSource, ObservedFlow } from "../../api/flow-record.ts";
import { isTranslated } from "../flow-evaluation/translation.ts";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";
import type { Pod } from "./local-pods.ts";

/** Like connections or logged packets, at one of their ends, within one window. */
export interface Tally {
  /** Equal for the same end of like connections, also across windows. */
  readonly key: string;
  readonly flow: ConntrackFlow;
  readonly direction: "ingress" | "egress";
  /** A conntrack event, a dump of the table, or the rule that logged the packets. */
  readonly origin: "event" | "dump" | FlowSource;
  /** Undefined at the host's end, and while `isWaiting`. */
  readonly pod: Pod | undefined;
  readonly peer: Pod | undefined;
  /** True if the end's address may belong to a local pod that is not known yet. */
  readonly isWaiting: boolean;
  /** True if the flow is known to recur. The window then remembers it, and it is reported by an ID. */
  isRecurring: boolean;
  verdicts: Verdicts | undefined;
  loggedBy: string | undefined;
  count: number;
  answered: number;
  readonly firstMs: number;
  lastMs: number;
}

export type Verdicts = Pick<ObservedFlow, "decision" | "staged">;

/** A tally's connections that are for one domain name, or all of them. */
export type TallyPart = Pick<ObservedFlow, "count" | "answered" | "domain" | "domainReason" | "resolver">;

/** The decision of a connection that was seen to be allowed, by a rule that is not known. */
export const ALLOWED = { verdict: "allow", tier: "", policy: "", rule: null, by: "" } as const;
export const FIRST_UNPRIVILEGED_PORT = 1024;
export const FIRST_EPHEMERAL_PORT = 32_768;
const UDP = 17;
/** Conntrack reports the keys of this protocol as ports. */
const GRE = 47;

/** Returns the address that policy sees at one end of a flow. */
export function addressAt({ original, reply }: ConntrackFlow, direction: Tally["direction"]): string {
  return direction === "egress" ? original.source : reply.source;
}

/** Returns a key of the headers that both a conntrack entry and a logged packet have, without the source port. */
export function packetKey({ original, protocol, reply }: ConntrackFlow): string {
  return [original.source, reply.source, protocol, reply.sourcePort, original.icmp?.type, original.icmp?.code].join();
}

/** Returns the counts and times to report for a part of a tally. */
export function countsOf({ firstMs, flow, lastMs }: Tally, { answered, count }: TallyPart): FlowCounts {
  const { destinationPort = 0, sourcePort = 0 } = flow.original;
  // A server that sends first after the entry has expired looks like a client.
  const mayBeReversed =
    flow.protocol === UDP && sourcePort < FIRST_UNPRIVILEGED_PORT && destinationPort >= FIRST_EPHEMERAL_PORT;
  return { count, answered: mayBeReversed ? 0 : answered, firstMs, lastMs };
}

export function toObservedFlow(tally: Tally, part: TallyPart = tally): ObservedFlow {
  const { direction, flow, loggedBy, origin, peer, pod, verdicts } = tally;
  const { destination: address, destinationPort: port, icmp, source } = flow.original;
  const { answered, count, firstMs, lastMs } = countsOf(tally, part);
  const observed: { -readonly [K in keyof ObservedFlow]: ObservedFlow[K] } = {
    direction,
    source,
    destination: flow.reply.source,
    ipVersion: flow.family,
    protocol: String(protocolLiteral({ number: flow.protocol })),
    decision: verdicts?.decision ?? ALLOWED,
    count,
    answered,
    firstMs,
    lastMs,
  };
  if (flow.reply.sourcePort !== undefined && flow.protocol !== GRE) observed.port = flow.reply.sourcePort;
  if (icmp) observed.icmp = icmp;
  if (isTranslated(flow)) observed.service = port === undefined ? { address } : { address, port };
  if (pod) observed.workload = pod.workload.id.workload;
  if (peer) observed.peerWorkload = peer.workload.id.workload;
  for (const { sandbox } of [pod ?? [], peer ?? []].flat())
    for (const end of ["source", "destination"] as const)
      if (sandbox?.otherVeths?.addresses.includes(observed[end]))
        observed.primary = { ...observed.primary, [end]: sandbox.addresses[0] };
  if (verdicts?.staged) observed.staged = verdicts.staged;
  if (loggedBy !== undefined) observed.loggedBy = loggedBy;
  if (origin === "dump") observed.isOngoing = true;
  if (part.domain !== undefined) observed.domain = part.domain;
  if (part.domainReason !== undefined) observed.domainReason = part.domainReason;
  if (part.resolver !== undefined) observed.resolver = part.resolver;
  return observed;
}
