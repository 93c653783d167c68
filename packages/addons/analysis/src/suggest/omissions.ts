/** Decides which recorded flows are no basis for a rule, and tells the user how many they are and why. */
import { pluralize } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { hasPorts } from "@bulrush/model";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { protocolText } from "@bulrush/verdict";
import { listed } from "./blind-spots.ts";
import { remoteEnd } from "./rules.ts";
import type { Surroundings } from "./surroundings.ts";

const PROTOCOLS: ReadonlySet<string> = new Set(Array.from({ length: 255 }, (_, i) => protocolText(i + 1)));

/** Why a flow has no rule. Each text follows "No rule for 2 connections". A reason without one needs no attention. */
const OMISSIONS = {
  ignored: "",
  denied: "recorded as denied",
  deniedNow:
    "that the current policies deny. To repair what only lacks an Allow rule, add --until with a time before the change",
  blocked: "that a Deny rule, an earlier tier or a host endpoint denies",
  unanswered: "that never got a reply",
  uncertain: "with an unknown or unverified end. Add rules, or exclude them with --since",
  stray: "whose datagrams got no reply and were not repeated, or look like a scan. Add one if you need",
  local: "from clients on a pod's own node, which need none. Add one if they can run on another node",
} as const;

export type Omission = keyof typeof OMISSIONS;

/** Returns the message for the connections that have no rule for one reason, or none if there are none. */
export function omissionMessages(reason: Omission, connections: ReadonlySet<string>): string[] {
  return listed(`No rule for ${pluralize(connections.size, "connection")} ${OMISSIONS[reason]}`, connections);
}

/**
 * Returns false for a flow that could widen its rule: a quote in a label would end a Calico selector's string, and a
 * rule without a valid protocol or port would allow all.
 */
export function isTrusted({ unverified, source, destination, protocol, port = 0 }: RecordedFlow): boolean {
  const isValidPort = hasPorts(protocol) ? port > 0 && port <= 65_535 : port === 0;
  return !unverified && PROTOCOLS.has(protocol) && isValidPort && [source, destination].every(isWellFormed);
}

function isWellFormed({ kind, address, namespace = "", labels }: FlowPeer): boolean {
  if (kind !== "hidden" && parseAddress(address) === undefined) return false;
  if (kind === "workload" && labels === undefined) return false;
  const selectorTexts = [namespace, ...Object.entries(labels ?? {}).flat()];
  return /^[\w./-]*$/.test(selectorTexts.join(""));
}

export function omissionOf(flow: RecordedFlow, isTraffic: boolean, { workloads }: Surroundings): Omission | undefined {
  const { source, destination, decision, protocol, port = 0 } = flow;
  if (decision.verdict === "deny") return decision.builtIn === undefined ? "denied" : "ignored";
  if (!isTraffic) return protocol === "udp" ? "stray" : "unanswered";
  if (!isTrusted(flow) || remoteEnd(flow).kind === "unknown") return "uncertain";
  // The kubelet does not probe through a Service, so a client that uses one may also run on another node.
  const isDirectFromOwnNode = source.kind === "node" && source.name === flow.node && flow.service === undefined;
  if (isDirectFromOwnNode) {
    const isProbe = protocol === "tcp" && workloads.of(destination)?.probePorts?.includes(port);
    return isProbe ? "ignored" : "local";
  }
  return source.address === destination.address && decision.policy === "" ? "local" : undefined;
}
