import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { REPOSITORY } from "../../harness/paths.ts";
import { comparisonTable } from "./comparison.ts";
import { fillBlocks } from "./markdown.ts";
import { ratioPlot, scalePlot, totalsPlot } from "./plots.ts";
import { formatNumber, readResults, type Results, RESULTS_DIRECTORY } from "./results.ts";
import { pairTable, pivotTable } from "./tables.ts";
import { totalsTable } from "./totals.ts";

/** Describes when, where and on which commits a benchmark ran. */
function describeRun({ machine: { case: run, value: cores } }: Results): string {
  const calico = run["calico"] === undefined ? "" : ` and Calico \`${run["calico"]}\``;
  return [
    ...(run["form"] === "quick"
      ? ["**These results are from a `--quick` run, which uses only the small cluster.**"]
      : []),
    `Measured on ${run["date"]} with Bulrush \`${run["bulrush"]}\`${calico}, on ${cores} cores (${run["cpu"]}) with ${run["memoryGiB"]} GiB of memory,`,
    `Linux ${run["kernel"]} and Node.js ${run["node"]}.`,
  ].join("\n");
}

const rowsOf = ({ sizes }: Results): BenchRow[] => sizes.flatMap(({ rows }) => rows);

/** Names a cluster by the counts in a row's parameters, such as "500 nodes, 15,000 pods". */
const clusterOf = (row: BenchRow, ...names: string[]): string =>
  names.map((name) => `${formatNumber(Number(row.case[name]))} ${name}`).join(", ");

/** Returns one table for each title, with one column for each value of a parameter. */
function tablesBy(rows: readonly BenchRow[], titleOf: (row: BenchRow) => string, parameter: string): string {
  const names: Readonly<Record<string, string>> = { sqlite: "SQLite", postgres: "PostgreSQL" };
  const columnOf = (row: BenchRow): string => {
    const name = String(row.case[parameter]);
    return names[name] ?? name.replace(/^./, (first) => first.toUpperCase());
  };
  return [...Map.groupBy(rows, titleOf)].map(([title, group]) => pivotTable(title, group, columnOf)).join("\n\n");
}

/** Returns one table for each CPU quota. */
function pressureTables(results: Results): string {
  const rows = rowsOf(results).map((row) => ({ ...row, metric: `${row.case["name"]}: ${row.metric}` }));
  const byQuota = Map.groupBy(rows, (row) => row.case["quota"]);
  const tables = [...byQuota].map(([quota, group]) => pairTable([`At ${quota}`, "No quota"], group));
  return [...tables, describeRun(results)].join("\n\n");
}

/** Returns the generated blocks of docs/performance.md, which together show every row of the results. */
export function performanceBlocks(read: (bench: string) => Results): Readonly<Record<string, string>> {
  const [processes, scale, flows, manager] = [read("processes"), read("scale"), read("flows"), read("manager")];
  const { nodes = [], events = [] } = Object.groupBy(rowsOf(scale), (row) =>
    "event" in row.case ? "events" : "nodes",
  );
  const scaleTitle = (row: BenchRow): string => `${clusterOf(row, "nodes", "pods", "policies")}, ${row.case["mix"]}`;
  const managerTitle = (row: BenchRow): string => clusterOf(row, "nodes", "pods", "connections");
  return {
    "processes-run": describeRun(processes),
    totals: totalsTable(processes),
    install: comparisonTable(processes, "default install"),
    large: comparisonTable(processes, "one client", ["large", "thousand"]),
    small: comparisonTable(processes, "one client", ["small"]),
    "fan-out": comparisonTable(processes, "250 clients"),
    "scale-run": describeRun(scale),
    scale: tablesBy(nodes, scaleTitle, "node"),
    events: pairTable(
      ["Result", "Control"],
      events.map((row) => ({
        ...row,
        metric: `${row.metric} (${clusterOf(row, "pods")}${row.case["mix"] === "tenant" ? ", tenant" : ""})`,
      })),
    ),
    pressure: pressureTables(read("pressure")),
    flows: `${pairTable(["Recording", "Not recording"], rowsOf(flows))}\n\n${describeRun(flows)}`,
    manager: `${tablesBy(rowsOf(manager), managerTitle, "database")}\n\n${describeRun(manager)}`,
  };
}

/** Returns the contents of every file that depends on the stored benchmark results, keyed by repository path. */
export async function performanceFiles(): Promise<ReadonlyMap<string, string>> {
  const [processes, scale] = [readResults("processes"), readResults("scale")];
  const page = "docs/performance.md";
  return new Map([
    [page, fillBlocks(readFileSync(join(REPOSITORY, page), "utf8"), performanceBlocks(readResults))],
    [`${RESULTS_DIRECTORY}/processes.svg`, await ratioPlot(processes)],
    [`${RESULTS_DIRECTORY}/totals.svg`, await totalsPlot(processes)],
    [`${RESULTS_DIRECTORY}/scale.svg`, await scalePlot(scale)],
  ]);
}
