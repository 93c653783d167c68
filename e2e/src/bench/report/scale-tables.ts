/** The presentation of the `scale` results. */
import { must } from "@bulrush/base";
import { NOT_MEASURED, table } from "./markdown.ts";
import {
  formatNumber,
  formatQuantity,
  type NodeKind,
  type Results,
  type SizeResults,
  type Variant,
} from "./results.ts";

const LABELS = {
  "typha RSS": "Typha RSS",
  "typha peak RSS": "Typha peak RSS",
  "typha CPU": "Typha CPU",
  "typha start time": "Typha time to readiness",
  "typha start CPU": "Typha CPU time per start",
  "agent RSS": "Agent RSS",
  "agent peak RSS": "Agent peak RSS",
  "agent CPU": "Agent CPU",
  "agent start time": "Agent time to readiness",
  "agent start CPU": "Agent CPU time per start",
  "write to kernel, p50": "Write to kernel, median",
  "write to kernel, p99": "Write to kernel, p99",
  "latency samples": "Latency samples",
  "events written": "Full events written",
  "client disconnects": "Client disconnects",
  "machine CPU": "CPU of the whole machine",
} as const;

const NODES: Readonly<Record<NodeKind, string>> = {
  typical: "Typical",
  "policy only": "Policy only",
  "domain names": "Domain names",
  wide: "Wide",
};

const NODE_LABELS = {
  "agent RSS": "RSS",
  "agent peak RSS": "Peak RSS",
  "agent CPU": "CPU",
  "events in scope": "Events that changed a set",
  "write to kernel, p99": "Write to kernel, p99",
  "agent start CPU": "CPU time per start",
  "snapshot bytes": "Snapshot size",
  "time to become wide": "Time to become wide",
} as const;

function cell(size: SizeResults, metric: string, variant: Variant): string {
  const { value, unit } = size.row(metric, variant);
  return formatQuantity(value, unit);
}

/** Returns the typical node of each mix that was run at a size. */
function mixesOf(size: SizeResults): Variant[] {
  return (["uniform", "tenant"] as const)
    .map((mix): Variant => ({ mix, node: "typical" }))
    .filter((variant) => size.has("typha start time", variant));
}

/** Returns the results of Typha and a typical node for each size and mix. */
export function scaleTable({ sizes }: Results): string {
  const columns = sizes.flatMap((size) => mixesOf(size).map((variant) => ({ size, variant })));
  const count = ({ size, variant }: (typeof columns)[number], name: string): string =>
    formatNumber(Number(size.row("typha start time", variant).case[name]));
  return table(
    ["Measurement", ...columns.map((column) => `${count(column, "nodes")} nodes, ${column.variant.mix}`)],
    [
      ...["Pods", "Policies"].map((name) => [name, ...columns.map((column) => count(column, name.toLowerCase()))]),
      ...Object.entries(LABELS).map(([metric, label]) => [
        label,
        ...columns.map(({ size, variant }) => cell(size, metric, variant)),
      ]),
    ],
  );
}

/** Returns one table per mix with the agent's results on each kind of node, at the largest size. */
export function nodesTable({ sizes }: Results): string {
  const size = must(sizes.at(-1), "a size");
  if (!size.has("snapshot bytes")) return NOT_MEASURED;
  const tables = mixesOf(size).map(({ mix }) => {
    const variants = Object.keys(NODES).map((node): Variant => ({ mix, node: node as NodeKind }));
    const rows = Object.entries(NODE_LABELS).map(([metric, label]) => [
      label,
      // Every kind of node has an RSS, unless the run ended early.
      ...variants.map((variant) =>
        metric === "agent RSS" || size.has(metric, variant) ? cell(size, metric, variant) : "",
      ),
    ]);
    return table(
      [`Agent, ${formatNumber(Number(size.parameters["nodes"]))} nodes, ${mix}`, ...Object.values(NODES)],
      rows,
    );
  });
  return tables.join("\n\n");
}
