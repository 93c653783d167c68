import { pushAll } from "@bulrush/base";
import type { Output } from "../cli/io.ts";
import type { ChangedTraffic, Comparison, FlowChange, SideChange } from "./compare.ts";
import { OTHER_PROTOCOL } from "./traffic.ts";

/** Formats a comparison as text: each changed flow with its deciding rules, followed by a summary. */
export function comparisonText(comparison: Comparison, out: Output): string {
  const { changes, added, removed, incomplete } = comparison;
  const lines: string[] = [];
  // Changes that differ only in their source are printed on one line.
  for (const group of Map.groupBy(changes, groupKey).values()) pushAll(lines, [...changeLines(group, out), ""]);
  lines.push(formatSummary(comparison));
  if (added.length > 0) lines.push(`added endpoints, not compared: ${formatTruncatedList(added)}`);
  if (removed.length > 0) lines.push(`removed endpoints, not compared: ${formatTruncatedList(removed)}`);
  for (const reason of incomplete) lines.push(out.style("yellow", `incomplete: ${reason}`));
  return `${lines.join("\n")}\n`;
}

function groupKey({ to, sides, traffic }: FlowChange): string {
  return JSON.stringify([to, sides, traffic]);
}

function changeLines(changes: readonly FlowChange[], out: Output): string[] {
  const [change] = changes;
  if (change === undefined) return [];
  const verdict =
    change.after === "allow" ? out.style("green", "+ deny -> allow") : out.style("red", "- allow -> deny");
  const from = changes.map((member) => formatClass(member.from, member.fromCount)).join(", ");
  const traffic = change.isAllTraffic ? "all traffic" : change.traffic.map(trafficText).join("; ");
  return [
    `${verdict}  ${from} -> ${formatClass(change.to, change.toCount)}  ${traffic}`,
    ...change.sides.map((side) => `    ${sideText(side)}`),
  ];
}

/** Formats an endpoint class, for example "shop/web (and 3 like it)". */
function formatClass(name: string, count: number): string {
  return count === 1 ? name : `${name} (and ${count - 1} like it)`;
}

/** Formats traffic, for example "TCP 80, 443-65535". The full port range is omitted. */
function trafficText({ protocol, ports, sourcePort, icmp, ipVersions }: ChangedTraffic): string {
  const isAll = ports?.length === 1 && ports[0]?.first === 1 && ports[0].last === 65535;
  const parts = [protocolText(protocol)];
  if (ports !== undefined && !isAll)
    parts.push(ports.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`)).join(", "));
  if (sourcePort !== undefined) parts.push(`from port ${sourcePort}`);
  if (icmp !== undefined) parts.push(`type ${icmp.type}${icmp.code === undefined ? "" : ` code ${icmp.code}`}`);
  if (ipVersions.length === 1 && ipVersions[0] === 6) parts.push("over IPv6");
  return parts.join(" ");
}

function protocolText(protocol: string | number): string {
  if (protocol === OTHER_PROTOCOL) return "other protocols";
  return typeof protocol === "number" ? `protocol ${protocol}` : protocol.toUpperCase();
}

function sideText({ side, before, after }: SideChange): string {
  const formatDecision = ({ verdict, by }: SideChange["before"]): string =>
    verdict === "absent" ? "not evaluated" : `${verdict} by ${by}`;
  return `${side}: was ${formatDecision(before)}; now ${formatDecision(after)}`;
}

function formatSummary({ changes, evaluatedFlows, endpointClasses, trafficClasses }: Comparison): string {
  const opened = changes.filter(({ after }) => after === "allow").length;
  const totals = changes.length === 0 ? "no flow changes" : `${opened} opened, ${changes.length - opened} closed`;
  return `${totals} (${evaluatedFlows} flows evaluated: ${endpointClasses} endpoint classes, ${trafficClasses} traffic classes)`;
}

function formatTruncatedList(names: readonly string[]): string {
  const shown = names.slice(0, 5).join(", ");
  return names.length > 5 ? `${shown} and ${names.length - 5} more` : shown;
}
