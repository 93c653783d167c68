/** Tables that show every row they are given, with its target and whether it misses that target. */
import type { BenchRow } from "@bulrush/testkit/bench";
import { NOT_MEASURED, table } from "./markdown.ts";
import { formatNumber, formatQuantity } from "./results.ts";

export const DATABASE_NAMES: Readonly<Record<string, string>> = { sqlite: "SQLite", postgres: "PostgreSQL" };

/** Returns a metric's name for readers. */
export function labelOf({ metric }: BenchRow): string {
  return metric
    .replace("p50", "median")
    .replace("start CPU", "CPU per start")
    .replace("start time", "time to readiness")
    .replace("snapshot bytes", "agent snapshot size")
    .replace(/^bytes per/, "agent data received per")
    .replace(/^(.*)events in scope/, "share of $1events that changed a set")
    .replace("typha", "Typha")
    .replace(/^./, (first) => first.toUpperCase());
}

export function missesTarget({ value, ratio = value, limit = Infinity, valueLimit = Infinity }: BenchRow): boolean {
  return ratio > limit || value > valueLimit;
}

export function targetOf({ ratio, limit, valueLimit, unit }: BenchRow): string {
  if (valueLimit !== undefined) return formatQuantity(valueLimit, unit);
  if (limit === undefined) return "";
  return ratio === undefined ? formatQuantity(limit, unit) : `ratio ${formatNumber(limit)}`;
}

export const MISSED = " (**missed**)";

/** Formats a value, its floor and its reference in the same unit. */
function valueCells({ value, unit, floor, reference }: BenchRow): string[] {
  const scale = Math.min(value, floor ?? value, reference ?? value);
  return [value, floor, reference].map((each) => (each === undefined ? "" : formatQuantity(each, unit, scale)));
}

/** Returns a table with one line per row. `header` names the columns of the value, the floor and the reference. */
export function pairTable(header: readonly [string, string, string?], rows: readonly BenchRow[]): string {
  const [valueName, floorName, referenceName = floorName] = header;
  if (rows.length === 0) return NOT_MEASURED;
  const lines = rows.map((row) => [
    labelOf(row),
    ...valueCells(row),
    row.ratio === undefined ? "" : formatNumber(row.ratio),
    targetOf(row) + (missesTarget(row) ? MISSED : ""),
  ]);
  const all = [["Measurement", valueName, floorName, referenceName, "Ratio", "Target"], ...lines];
  const [used = [], ...cells] = all.map((line) => line.filter((_, i) => lines.some((other) => other[i] !== "")));
  return table(used, cells);
}

/** Returns a table with one line per metric, and one column for each name that `columnOf` returns. */
export function pivotTable(title: string, rows: readonly BenchRow[], columnOf: (row: BenchRow) => string): string {
  const columns = [...new Set(rows.map(columnOf))];
  const hasTargets = rows.some((row) => targetOf(row) !== "");
  const lines = [...Map.groupBy(rows, labelOf)].map(([label, group]) => {
    const cells = columns.map((column) => {
      const row = group.find((each) => columnOf(each) === column);
      return row === undefined ? "" : formatQuantity(row.value, row.unit) + (missesTarget(row) ? MISSED : "");
    });
    const targets = new Set(group.map(targetOf));
    const each = group.filter((row) => targetOf(row) !== "").map((row) => `${columnOf(row)}: ${targetOf(row)}`);
    return [label, ...cells, ...(hasTargets ? [targets.size === 1 ? [...targets].join() : each.join("; ")] : [])];
  });
  return table([title, ...columns, ...(hasTargets ? ["Target"] : [])], lines);
}
