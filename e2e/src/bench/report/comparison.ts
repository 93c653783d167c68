/** The presentation of the `processes` results. */
import type { BenchRow } from "@bulrush/testkit/bench";
import type { Results } from "./results.ts";
import { labelOf, pairTable } from "./tables.ts";

export const CLUSTERS: Readonly<Record<string, string>> = {
  small: "5 nodes",
  large: "250 nodes",
  thousand: "1,000 nodes",
};

/** The conditions that a metric's name ends with. Most have one client per Typha, and name none. */
const SUFFIX = /, (250 clients|default install|working node)$/;

type Condition = "one client" | "250 clients" | "default install" | "working node";

/** Returns a cluster's rows, with those of each process together. */
export function sortedRows({ sizes }: Results, size: string): BenchRow[] {
  const rows = sizes.find((each) => each.size === size)?.rows ?? [];
  const rank = (row: BenchRow): number =>
    ["Typha", "API", "Agent", "Manager", ""].findIndex((name) => labelOf(row).startsWith(name));
  return rows.toSorted((a, b) => rank(a) - rank(b));
}

/** Returns the rows that were measured under a condition. Several clusters each get a table with a title. */
export function comparisonTable(
  results: Results,
  condition: Condition,
  sizes: readonly string[] = Object.keys(CLUSTERS),
): string {
  const rows = sizes
    .flatMap((size) => sortedRows(results, size))
    .filter(({ metric }) => (SUFFIX.exec(metric)?.[1] ?? "one client") === condition);
  const header = ["Bulrush", `Bulrush ${results.machine.case["earlier"]}`, "Calico"] as const;
  const named = rows.map((row) => ({ ...row, metric: row.metric.replace(SUFFIX, "") }));
  const clusters = Map.groupBy(
    named,
    ({ case: { size, mix = "uniform" } }) => `${CLUSTERS[String(size)]} and the ${mix} mix`,
  );
  if (clusters.size <= 1) return pairTable(header, named);
  return [...clusters].map(([title, group]) => `With ${title}:\n\n${pairTable(header, group)}`).join("\n\n");
}
