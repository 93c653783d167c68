import { readFileSync } from "node:fs";
import { join } from "node:path";
import { REPOSITORY } from "../../harness/paths.ts";
import { comparisonSummary, comparisonTable, highlightsTable } from "./comparison.ts";
import { fillBlocks, table } from "./markdown.ts";
import { ratioPlot, scalePlot } from "./plots.ts";
import { formatNumber, formatQuantity, readResults, type Results, RESULTS_DIRECTORY } from "./results.ts";
import { nodesTable, scaleTable } from "./scale-tables.ts";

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

/** Compares an agent that records flows with one that does not. The rows with a limit only repeat the differences. */
function flowsTable({ sizes }: Results): string {
  const rows = sizes.flatMap((size) => size.rows).filter(({ limit }) => limit === undefined);
  return table(
    ["Measurement", "Recording", "Not recording"],
    rows.map(({ metric, value, floor, unit }) => [
      metric.replace(/^./, (first) => first.toUpperCase()),
      formatQuantity(value, unit),
      floor === undefined ? "" : formatQuantity(floor, unit),
    ]),
  );
}

/** Compares the databases at the largest measured size. */
function managerTable(): string {
  const results = readResults("manager");
  const { parameters, rows } = results.sizes.reduce((_, larger) => larger);
  const lines = [...Map.groupBy(rows, ({ metric }) => metric)].map(([metric, group]) => {
    const cell = (database: string): string => {
      const row = group.find((each) => each.case["database"] === database);
      return row === undefined ? "" : formatQuantity(row.value, row.unit);
    };
    const { limit, unit = "" } = group[0] ?? {};
    const target = limit === undefined ? "" : formatQuantity(limit, unit);
    return [metric.replace(/^./, (first) => first.toUpperCase()), cell("sqlite"), cell("postgres"), target];
  });
  const fleet = ["nodes", "pods", "connections"].map((name) => `${formatNumber(Number(parameters[name]))} ${name}`);
  return `${table([fleet.join(", "), "SQLite", "PostgreSQL", "Target"], lines)}\n\n${describeRun(results)}`;
}

/** Returns the contents of every file that depends on the stored benchmark results, keyed by repository path. */
export async function performanceFiles(): Promise<ReadonlyMap<string, string>> {
  const [processes, scale, flows] = [readResults("processes"), readResults("scale"), readResults("flows")];
  const edit = (path: string, change: (text: string) => string): [string, string] => [
    path,
    change(readFileSync(join(REPOSITORY, path), "utf8")),
  ];
  const fill = (path: string, blocks: Readonly<Record<string, string>>) =>
    edit(path, (text) => fillBlocks(text, blocks));
  return new Map([
    fill("docs/performance.md", {
      "processes-summary": comparisonSummary(processes),
      "processes-run": describeRun(processes),
      typha: comparisonTable(processes, "Typha"),
      agent: comparisonTable(processes, "Agent"),
      enforcement: comparisonTable(processes, "Enforcement"),
      "fan-out": comparisonTable(processes, "250 clients"),
      "scale-run": describeRun(scale),
      scale: scaleTable(scale),
      nodes: nodesTable(scale),
      flows: `${flowsTable(flows)}\n\n${describeRun(flows)}`,
      manager: managerTable(),
    }),
    fill("README.md", { highlights: highlightsTable(processes) }),
    [`${RESULTS_DIRECTORY}/processes.svg`, await ratioPlot(processes)],
    [`${RESULTS_DIRECTORY}/scale.svg`, await scalePlot(scale)],
  ]);
}
