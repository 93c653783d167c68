/** The tables of the results that lose to Calico, and those that miss their target. */
import type { BenchRow } from "@bulrush/testkit/bench";
import { type SizeName, SIZES } from "../processes/workload.ts";
import { table } from "./markdown.ts";
import { formatNumber, formatQuantity, type Results, rowsOf } from "./results.ts";

/** Returns a metric's name for readers. */
function labelOf({ metric }: BenchRow): string {
  return metric
    .replace("p50", "median")
    .replace("start CPU", "CPU per start")
    .replace("start time", "time to readiness")
    .replace("snapshot bytes", "agent snapshot size")
    .replace(/^bytes per/, "agent data received per")
    .replace("typha", "Typha")
    .replace(/^./, (first) => first.toUpperCase());
}

/** Names whatever tells a row from the others of its benchmark that have the same metric. */
function conditionsOf({ case: parameters }: BenchRow): string {
  const { size, mix, node, quota, name } = parameters;
  if (quota !== undefined) return `${name} at ${quota}`;
  const conditions = [
    `${formatNumber(SIZES[size as SizeName].nodes)} nodes`,
    mix === "tenant" ? "tenant mix" : undefined,
    node,
  ];
  return conditions.filter((condition) => condition !== undefined).join(", ");
}

function losesToCalico({ value, reference = Infinity }: BenchRow): boolean {
  return value > reference;
}

function ratioCell(row: BenchRow | undefined): string {
  if (row?.reference === undefined) return "";
  const { value, reference, unit, ratio = value / reference } = row;
  const text = reference === 0 ? `${formatQuantity(value, unit)} against 0` : formatNumber(ratio);
  return losesToCalico(row) ? `**${text}**` : text;
}

/** Returns the ratios to Calico of each metric that loses in some cluster, with one column for each cluster. */
export function lossesTable(results: Results): string {
  const rows = rowsOf(results);
  const clusters = [...new Set(rows.map(conditionsOf))];
  const metrics = [...Map.groupBy(rows, labelOf)].filter(([, group]) => group.some(losesToCalico));
  const lines = metrics.map(([label, group]) => {
    const cells = clusters.map((cluster) => group.find((row) => conditionsOf(row) === cluster));
    return [label, ...cells.map(ratioCell)];
  });
  return table(["Measurement", ...clusters], lines);
}

function missesTarget({ value, ratio = value, limit = Infinity, valueLimit = Infinity }: BenchRow): boolean {
  return ratio > limit || value > valueLimit;
}

/** Describes the bound that a row misses. A bound on a ratio names the result that it multiplies. */
function missedTargetOf(row: BenchRow): string {
  const { value, unit, ratio, reference, floor, limit = Infinity, valueLimit = Infinity } = row;
  if (value > valueLimit) return formatQuantity(valueLimit, unit);
  if (ratio === undefined) return formatQuantity(limit, unit);
  const owner = reference === undefined ? "the baseline's" : "Calico's";
  const baseline = reference ?? floor ?? value / ratio;
  return `${formatNumber(limit)} × ${owner} ${formatQuantity(baseline, unit)}`;
}

/** Returns the table of a benchmark's missed targets, or undefined if it met all of them. */
export function missedTargetsTable(results: Results): string | undefined {
  const missed = rowsOf(results).filter(missesTarget);
  if (missed.length === 0) return undefined;
  const lines = missed.map((row) => [
    labelOf(row),
    conditionsOf(row),
    formatQuantity(row.value, row.unit),
    missedTargetOf(row),
  ]);
  return table(["Measurement", "Conditions", "Result", "Target"], lines, 2);
}
