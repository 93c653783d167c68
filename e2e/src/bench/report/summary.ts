/** The tables at the top of docs/performance.md: the few results that an operator uses. */
import type { BenchRow } from "@bulrush/testkit/bench";
import { countsOf, type SizeName, SIZES } from "../processes/workload.ts";
import { NOT_MEASURED, table } from "./markdown.ts";
import { formatNumber, formatQuantity, type Results, rowsOf } from "./results.ts";

/** A line of a summary: its label for readers, and the metric that it shows. */
type Line = readonly [label: string, metric: string];

/** Formats a result, with CPU in millicores and memory in MiB, as in a container's requests. */
function formatResult({ value, unit }: BenchRow): string {
  if (unit === "ms/s") return `${Math.round(value)}m`;
  if (unit === "cores") return `${Math.round(value * 1000)}m`;
  if (unit === "MB") return formatQuantity((value * 1e6) / 2 ** 20, "MiB");
  return formatQuantity(value, unit);
}

/** Returns a table with the given lines, and one column for each name that `columnOf` returns. */
function summaryTable(rows: readonly BenchRow[], lines: readonly Line[], columnOf: (row: BenchRow) => string): string {
  const columns = Map.groupBy(rows, columnOf);
  if (columns.size === 0) return NOT_MEASURED;
  const cells = lines.map(([label, metric]) => {
    const results = [...columns.values()].map((column) => column.find((row) => row.metric === metric));
    return [label, ...results.map((row) => (row === undefined ? "" : formatResult(row)))];
  });
  return table(["Measurement", ...columns.keys()], cells);
}

/** Names a cluster, such as "250 nodes, 15,000 pods". */
export function describeSize(size: SizeName): string {
  const { nodes, pods } = countsOf(SIZES[size]);
  return `${formatNumber(nodes)} nodes, ${formatNumber(pods)} pods`;
}

const clusterOf = (row: BenchRow): string => describeSize(row.case["size"] as SizeName);
const isUniform = (row: BenchRow): boolean => row.case["mix"] !== "tenant";

/** Summarizes `processes`. */
export function ordinaryClusterTable(results: Results): string {
  const lines: readonly Line[] = [
    ["CPU of an agent", "agent CPU, default install"],
    ["Memory of an agent", "agent RSS, default install"],
    ["CPU of a Typha replica", "typha CPU, default install"],
    ["Memory of a Typha replica", "typha RSS, default install"],
    ["CPU of the manager", "manager CPU, default install"],
    ["Memory of the manager", "manager RSS, default install"],
    ["Time until a node enforces a new policy, median", "policy created to enforced"],
  ];
  return summaryTable(rowsOf(results).filter(isUniform), lines, clusterOf);
}

/** Summarizes `scale`. */
export function busyClusterTable(results: Results): string {
  const lines: readonly Line[] = [
    ["CPU of an agent", "agent CPU"],
    ["Memory of an agent", "agent RSS"],
    ["CPU of a Typha replica with 250 clients", "typha CPU"],
    ["Memory of that replica", "typha RSS"],
    ["Time until a new replica is ready", "typha start time"],
    ["Time until a pod's change reaches a node's kernel, median", "write to kernel, p50"],
    ["The same, p99", "write to kernel, p99"],
  ];
  const typical = rowsOf(results).filter((row) => isUniform(row) && row.case["node"] === "typical");
  return summaryTable(typical, lines, clusterOf);
}

/** Summarizes `pressure`. */
export function requestTable(results: Results): string {
  const lines: readonly Line[] = [
    ["Time until a new pod has a network, if the agent must start first", "time until a new pod has a network"],
    ["Time until a new pod gets its first reply while 100 pods start, median", "time to the first reply, p50"],
    ["Time until a new Typha replica has served 300 clients", "time to serve 300 clients"],
  ];
  return summaryTable(rowsOf(results), lines, (row) => `With ${row.case["quota"]}`);
}
