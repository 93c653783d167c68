import { formatList, printable, pushAll } from "@bulrush/base";
import { trafficText } from "@bulrush/analysis";
import type { Output } from "../cli/io.ts";
import { messageWidth, wrapLine } from "../output/wrap.ts";
import type { Comparison, FlowChange, SideChange } from "@bulrush/analysis/diff";

export const DNS_ADVICE = "allow egress to cluster DNS on UDP and TCP port 53";

/** Formats a comparison as text: each changed flow with its deciding rules, followed by a summary. */
export function comparisonText(comparison: Comparison, out: Output, notRendered: readonly string[] = []): string {
  const { changes, added, removed, incomplete, members, losesDns } = comparison;
  const lines: string[] = [];
  // Changes that differ only in their source are printed on one line. Peers outside the input get their own.
  const groupKey = ({ from, to, sides, traffic, deployments }: FlowChange): string =>
    JSON.stringify([members[from]?.[0]?.isPossible && from, to, sides, traffic, deployments]);
  for (const group of Map.groupBy(changes, groupKey).values()) pushAll(lines, [...changeLines(group, out), ""]);
  lines.push(formatSummary(comparison));
  if (losesDns.length > 0)
    lines.push(
      out.style("red", `warning: this change breaks DNS for ${printable(formatList(losesDns))}: ${DNS_ADVICE}`),
    );
  if (added.length > 0) lines.push(`added endpoints: ${printable(formatList(added))}`);
  if (removed.length > 0) lines.push(`removed endpoints: ${printable(formatList(removed))}`);
  for (const reason of incomplete) lines.push(out.style("yellow", `incomplete: ${printable(reason)}`));
  for (const reason of notRendered) lines.push(`not rendered: ${printable(reason)}`);
  return `${lines.map((line) => wrapLine(line, messageWidth(out))).join("\n")}\n`;
}

function changeLines(changes: readonly FlowChange[], out: Output): string[] {
  const [change] = changes;
  if (change === undefined) return [];
  const transition = `${change.before} -> ${change.after}`;
  const verdict =
    change.after === "allow" ? out.style("green", `+ ${transition}`) : out.style("red", `- ${transition}`);
  const from = changes.map((member) => formatClass(member.from, member.fromCount)).join(", ");
  const traffic = changedTrafficText(change);
  return [
    `${verdict}  ${printable(from)} -> ${printable(formatClass(change.to, change.toCount))}  ${printable(traffic)}`,
    ...change.sides.map((side) => `    ${printable(sideText(side))}`),
    ...(change.deployments ? [`    in ${printable(change.deployments.join(", "))}`] : []),
  ];
}

/** Formats an endpoint class, for example "shop/web (and 3 like it)". */
function formatClass(name: string, count: number): string {
  return count === 1 ? name : `${name} (and ${count - 1} like it)`;
}

/** Formats the traffic of a change, for example "TCP 80, 443-65535; UDP over IPv6". */
export function changedTrafficText({ isAllTraffic, traffic }: FlowChange): string {
  if (isAllTraffic) return "all traffic";
  return traffic
    .map((entry) => `${trafficText([entry])}${entry.ipVersions.includes(4) ? "" : " over IPv6"}`)
    .join("; ");
}

function sideText({ side, before, after }: SideChange): string {
  const formatDecision = ({ verdict, by }: SideChange["before"]): string => `${verdict} by ${by}`;
  if (before.verdict === "absent") return `${side}: ${formatDecision(after)}`;
  if (after.verdict === "absent") return `${side}: was ${formatDecision(before)}`;
  return `${side}: was ${formatDecision(before)}; now ${formatDecision(after)}`;
}

function formatSummary({ changes, incomplete, evaluatedFlows }: Comparison): string {
  const opened = changes.filter(({ after }) => after === "allow").length;
  const unchanged = incomplete.length === 0 ? "no flow changes" : "no flow changes found";
  const totals = changes.length === 0 ? unchanged : `${opened} opened, ${changes.length - opened} closed`;
  return `${totals} (${evaluatedFlows} flows evaluated to cover the possible connections)`;
}
