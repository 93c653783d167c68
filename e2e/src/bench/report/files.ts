import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { BenchRow } from "@bulrush/testkit/bench";
import { REPOSITORY } from "../../harness/paths.ts";
import { comparisonTable } from "./comparison.ts";
import { fillBlocks } from "./markdown.ts";
import { ratioPlot, scalePlot, totalsPlot } from "./plots.ts";
import { calicoTable, startupSentence } from "./readme.ts";
import { formatNumber, readResults, type Results, RESULTS_DIRECTORY, rowsOf } from "./results.ts";
import { busyClusterTable, missedTargetsTable, ordinaryClusterTable, requestTable } from "./summary.ts";
import { DATABASE_NAMES, missesTarget, pairTable, pivotTable } from "./tables.ts";
import { totalsTable } from "./totals.ts";

/**
 * The metrics that serve to check or explain a run. They stay in the stored results, and the page shows one only if it
 * misses its target or loses to Calico.
 */
const DIAGNOSTIC_METRICS: readonly RegExp[] = [
  /conntrack|nftables read-back|no-op event|events in scope/,
  /^manager (CPU per|CPU for a|idle CPU|start CPU|peak RSS)|updates sent for status reports|private memory$/,
  /latency samples|events written|API server and etcd CPU|peak RSS at start|become wide|data sent|stall of the clients/,
  /^(agent exits|failed readiness probes|connections)$/,
  /RSS when idle|RSS with policy changes|RSS, increase/,
];

function isPublished(row: BenchRow): boolean {
  const losesToCalico = row.reference !== undefined && row.value > row.reference;
  const isDiagnostic = DIAGNOSTIC_METRICS.some((pattern) => pattern.test(row.metric));
  return !isDiagnostic || losesToCalico || missesTarget(row);
}

function onlyPublished({ machine, sizes }: Results): Results {
  return { machine, sizes: sizes.map(({ size, rows }) => ({ size, rows: rows.filter(isPublished) })) };
}

/** Describes when and on which version a benchmark ran. */
function describeDate({ machine }: Results): string {
  const version = must(machine.case["version"], `the version in ${machine.bench}.jsonl`);
  // Until the next release, the source has the version of the earlier release that runs beside it.
  const build = version === machine.case["earlier"] ? `a development build after ${version}` : `Bulrush ${version}`;
  return `Measured on ${machine.case["date"]} with ${build}`;
}

/** Describes when, where and on which commits a benchmark ran. */
function describeRun(results: Results): string {
  const { case: run, value: cores } = results.machine;
  const calico = run["calico"] === undefined ? "" : ` and Calico \`${run["calico"]}\``;
  return [
    ...(run["form"] === "quick"
      ? ["**These results are from a `--quick` run, which uses only the small cluster.**"]
      : []),
    `${describeDate(results)} (\`${run["bulrush"]}\`)${calico}, on ${cores} cores (${run["cpu"]}) with ${run["memoryGiB"]} GiB of memory,`,
    `Linux ${run["kernel"]} and Node.js ${run["node"]}.`,
  ].join("\n");
}

/** Names a cluster by the counts in a row's parameters, such as "500 nodes, 15,000 pods". */
const clusterOf = (row: BenchRow, ...names: string[]): string =>
  names.map((name) => `${formatNumber(Number(row.case[name]))} ${name}`).join(", ");

/** Returns one table for each title, with one column for each value of a parameter. */
function tablesBy(rows: readonly BenchRow[], titleOf: (row: BenchRow) => string, parameter: string): string {
  const columnOf = (row: BenchRow): string => {
    const name = String(row.case[parameter]);
    return DATABASE_NAMES[name] ?? name.replace(/^./, (first) => first.toUpperCase());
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

/** Returns the generated blocks of docs/performance.md. */
export function performanceBlocks(read: (bench: string) => Results): Readonly<Record<string, string>> {
  const processes = onlyPublished(read("processes"));
  const scale = onlyPublished(read("scale"));
  const pressure = onlyPublished(read("pressure"));
  const flows = onlyPublished(read("flows"));
  const manager = onlyPublished(read("manager"));
  const { nodes = [], events = [] } = Object.groupBy(rowsOf(scale), (row) =>
    "event" in row.case ? "events" : "nodes",
  );
  const scaleTitle = (row: BenchRow): string => `${clusterOf(row, "nodes", "pods", "policies")}, ${row.case["mix"]}`;
  const managerTitle = (row: BenchRow): string => clusterOf(row, "nodes", "pods", "connections");
  return {
    ordinary: `${ordinaryClusterTable(processes)}\n\n${describeDate(processes)}.`,
    busy: `${busyClusterTable(scale)}\n\n${describeDate(scale)}.`,
    requests: `${requestTable(pressure)}\n\n${describeDate(pressure)}.`,
    missed: missedTargetsTable([processes, scale, pressure, flows, manager]),
    "processes-run": describeRun(processes),
    totals: totalsTable(processes),
    install: comparisonTable(processes, "default install"),
    node: comparisonTable(processes, "working node"),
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
    pressure: pressureTables(pressure),
    flows: `${pairTable(["Recording", "Not recording"], rowsOf(flows))}\n\n${describeRun(flows)}`,
    manager: `${tablesBy(rowsOf(manager), managerTitle, "database")}\n\n${describeRun(manager)}`,
  };
}

/** Returns the contents of every file that depends on the stored benchmark results, keyed by repository path. */
export async function performanceFiles(): Promise<ReadonlyMap<string, string>> {
  const [processes, scale] = [readResults("processes"), readResults("scale")];
  const readmeBlocks = {
    startup: startupSentence(processes),
    calico: `${calicoTable(processes)}\n\n${describeDate(processes)}. Lower is better, and the better result is bold.`,
  };
  const fill = (page: string, blocks: Readonly<Record<string, string>>): [string, string] => [
    page,
    fillBlocks(readFileSync(join(REPOSITORY, page), "utf8"), blocks),
  ];
  return new Map([
    fill("README.md", readmeBlocks),
    fill("docs/performance.md", performanceBlocks(readResults)),
    [`${RESULTS_DIRECTORY}/processes.svg`, await ratioPlot(onlyPublished(processes))],
    [`${RESULTS_DIRECTORY}/totals.svg`, await totalsPlot(processes)],
    [`${RESULTS_DIRECTORY}/scale.svg`, await scalePlot(scale)],
  ]);
}
