/** The results of `processes` that the root README shows. */
import { must } from "@bulrush/base";
import { countsOf, type SizeName, SIZES } from "../processes/workload.ts";
import { table } from "./markdown.ts";
import { formatNumber, formatQuantity, type Results, rowsOf } from "./results.ts";
import { describeSize } from "./summary.ts";
import { totalsOf } from "./totals.ts";

const NEW_FLOWS = "agent CPU at 1,000 new flows per second, working node";
const BUSY_AGENT = "agent CPU at 1,000 connections per second over 300 flows, working node";

/** One cost of both projects in the same cluster. */
interface Comparison {
  readonly size: SizeName;
  readonly unit: string;
  readonly bulrush: number;
  readonly calico: number;
}

/** Returns a measured result. Throws if the run lacks it. */
function measured(results: Results, size: SizeName, metric: string): Comparison {
  const uniform = rowsOf(results).filter((row) => row.case["mix"] !== "tenant");
  const found = uniform.find((row) => row.case["size"] === size && row.metric === metric);
  const { value, reference, unit } = must(found, `"${metric}" of the ${size} cluster in processes.jsonl`);
  return { size, unit, bulrush: value, calico: must(reference, `Calico's "${metric}" in processes.jsonl`) };
}

/** Returns the CPU or the memory of all processes of an install. Throws if the run lacks the cluster. */
function total(results: Results, size: SizeName, unit: "cores" | "GiB"): Comparison {
  const totals = totalsOf(results).filter(({ nodes }) => nodes === SIZES[size].nodes);
  const costOf = (project: "bulrush" | "calico"): number => {
    const found = totals.find(({ stack }) => stack === project);
    const { millicores, mebibytes } = must(found, `the install of the ${size} cluster in processes.jsonl`);
    return unit === "cores" ? millicores / 1000 : mebibytes / 1024;
  };
  return { size, unit, bulrush: costOf("bulrush"), calico: costOf("calico") };
}

export function startupSentence(results: Results): string {
  const { size, unit, bulrush, calico } = measured(results, "large", "snapshot bytes");
  const pods = formatNumber(countsOf(SIZES[size]).pods);
  return (
    `In a cluster of ${pods} pods, a [typical node](#comparison-with-calico) receives **${formatQuantity(bulrush, unit)}** ` +
    `when it starts, where Calico sends **${formatQuantity(calico, unit)}**.`
  );
}

export function calicoTable(results: Results): string {
  const comparisons: readonly (readonly [label: string, comparison: Comparison])[] = [
    ["Data that a typical node receives at startup", measured(results, "large", "snapshot bytes")],
    ["Time until a node enforces a new policy", measured(results, "large", "policy created to enforced")],
    ["CPU of the whole install", total(results, "large", "cores")],
    ["Memory of the whole install", total(results, "large", "GiB")],
    ["An agent's CPU at 1,000 connections per second over 300 flows", measured(results, "large", BUSY_AGENT)],
    ["The same if each connection is a new flow", measured(results, "large", NEW_FLOWS)],
    ["Typha's CPU time for a new client", measured(results, "large", "typha CPU per new client, 250 clients")],
    ["Typha's CPU time to start", measured(results, "large", "typha start CPU")],
    ["Typha's CPU time per pod event, with one client", measured(results, "large", "typha CPU per pod event")],
    ["CPU of the whole install", total(results, "small", "cores")],
    ["Memory of the whole install", total(results, "small", "GiB")],
    ["An agent's CPU time to start", measured(results, "small", "agent start CPU")],
  ];
  const lines = comparisons.map(([label, { size, unit, bulrush, calico }]) => {
    const cell = (own: number, other: number): string => {
      const text = formatQuantity(own, unit);
      return own < other ? `**${text}**` : text;
    };
    return [label, describeSize(size), cell(bulrush, calico), cell(calico, bulrush)];
  });
  return table(["Measurement", "Cluster", "Bulrush", "Calico"], lines, 2);
}
