import { joinHostPort, printable } from "@bulrush/base";
import type { FlowRecord } from "@bulrush/dataplane";
import type { DeniedFlowView } from "@bulrush/proto/admin";

/** Formats a flow of the cluster as one line that is safe to print to a terminal. */
export function formatClusterFlow(flow: DeniedFlowView): string {
  const ends = `${formatEnd(flow.source, null)} -> ${formatEnd(flow.destination, flow.port)}`;
  return formatLine(flow.lastAt, flow, `${ends} ${flow.protocol} on ${flow.node}`);
}

/** Formats a record of the local agent as one line that is safe to print to a terminal. */
export function formatLocalFlow(flow: FlowRecord): string {
  const ends = `${withPort(flow.source, flow.sourcePort)} -> ${withPort(flow.destination, flow.destinationPort)}`;
  const icmp = flow.icmp === undefined ? "" : ` type ${flow.icmp.type} code ${flow.icmp.code}`;
  return formatLine(new Date(flow.atMs).toISOString(), flow, `${flow.endpoint || "-"} ${ends} ${flow.protocol}${icmp}`);
}

function formatLine(at: string, flow: DeniedFlowView | FlowRecord, traffic: string): string {
  const { verdict, direction, tier, policy, rule, packets, resolved } = flow;
  const parts = rule === "end of tier" ? ["the end of tier", tier] : [tier && `tier ${tier}`, policy, rule];
  const decider = parts.filter((part) => part !== "");
  const count = packets === 1 ? [] : [`(${packets} packets)`];
  const name = resolved === undefined ? [] : [`[${resolved.name}: ${resolved.reason}]`];
  return [at, verdict === "deny" ? "denied" : "logged", direction, traffic, "by", ...decider, ...count, ...name]
    .map((part) => printable(part))
    .join(" ");
}

function formatEnd({ address, namespace, name }: DeniedFlowView["source"], port: number | null): string {
  const text = withPort(address, port ?? undefined);
  return name === null ? text : `${namespace === null ? "" : `${namespace}/`}${name} (${text})`;
}

function withPort(address: string, port: number | undefined): string {
  if (port === undefined) return address;
  return joinHostPort(address, port);
}
