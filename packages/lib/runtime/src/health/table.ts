import { maxOf } from "@bulrush/base";

/** A row of the health table. */
export interface HealthRow {
  readonly name: string;
  readonly timeoutMs: number;
  readonly live: boolean;
  readonly ready: boolean;
  /** Age of the last health report if it has timed out, and otherwise undefined. */
  readonly overdueMs: number | undefined;
  readonly detail: string;
}

const HEADER = ["COMPONENT", "TIMEOUT", "LIVENESS", "READINESS", "DETAIL"] as const;

/** Renders health rows as a text table with aligned columns. Returns "" if there are no rows. */
export function renderHealthTable(rows: readonly HealthRow[]): string {
  if (rows.length === 0) return "";
  const cells = rows.map((row) => [
    row.name,
    row.timeoutMs === 0 ? "-" : `${row.timeoutMs / 1000}s`,
    formatProbe(row.live, "live", "NOT LIVE", row),
    formatProbe(row.ready, "ready", "NOT READY", row),
    row.detail.replaceAll(/\s+/g, " ") || "-",
  ]);
  const table = [[...HEADER], ...cells];
  const widths = HEADER.map((_, column) => maxOf(table.map((line) => line[column]?.length ?? 0)));
  return table
    .map((line) =>
      line
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .map((line) => `${line}\n`)
    .join("");
}

function formatProbe(state: boolean, good: string, bad: string, row: HealthRow): string {
  if (state) return good;
  return row.overdueMs === undefined ? bad : `${bad} (last report ${Math.round(row.overdueMs / 1000)}s ago)`;
}
