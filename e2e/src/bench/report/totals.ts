/** The cost of a whole default install, computed from the per-process figures of `processes`. */
import { must } from "@bulrush/base";
import { typhaReplicas } from "../processes/install.ts";
import { countsOf, SIZES } from "../processes/workload.ts";
import { NOT_MEASURED, table } from "./markdown.ts";
import { formatNumber, type Results } from "./results.ts";
import { MISSED } from "./tables.ts";

const NODES = [5, 50, 250, 1000];
/** The upper bounds on the ratio of Bulrush's CPU to Calico's, by the number of nodes. */
const CPU_TARGETS: Readonly<Record<number, number>> = { 250: 0.55, 1000: 0.55 };
const METRICS = { millicores: "CPU, default install", mebibytes: "RSS, default install" } as const;

interface Total {
  readonly stack: "bulrush" | "calico";
  readonly nodes: number;
  readonly pods: number;
  /** False if the per-process figures are interpolated. */
  readonly isMeasured: boolean;
  readonly millicores: number;
  readonly mebibytes: number;
}

/** Returns the totals of both projects. Leaves out the sizes that do not lie within the measured ones. */
export function totalsOf({ sizes }: Results): Total[] {
  const measured = sizes
    .filter(({ rows }) => rows.some(({ metric }) => metric === `agent ${METRICS.mebibytes}`))
    .map(({ size, rows }) => ({ rows, ...countsOf(SIZES[size]) }));
  return NODES.flatMap((nodes) => {
    const [below, above] = [
      measured.findLast((each) => each.nodes <= nodes),
      measured.find((each) => each.nodes >= nodes),
    ];
    if (below === undefined || above === undefined) return [];
    const weight = below === above ? 0 : (nodes - below.nodes) / (above.nodes - below.nodes);
    const between = (read: (cluster: (typeof measured)[number]) => number): number =>
      (1 - weight) * read(below) + weight * read(above);
    return (["bulrush", "calico"] as const).map((stack): Total => {
      const counts = { agent: nodes, typha: typhaReplicas(stack, nodes), ...(stack === "bulrush" && { manager: 1 }) };
      const figure = (metric: string): number =>
        between(({ rows }) => {
          const { value, reference } = rows.find((row) => row.metric === metric) ?? {};
          const own = stack === "bulrush" ? value : reference;
          if (own === undefined)
            throw new Error(`processes.jsonl lacks ${stack}'s "${metric}". Run with BULRUSH_CALICO_BIN.`);
          return own;
        });
      const sum = (metric: string): number =>
        Object.entries(counts).reduce((total, [role, count]) => total + count * figure(`${role} ${metric}`), 0);
      const [millicores, mebibytes] = [sum(METRICS.millicores), sum(METRICS.mebibytes)];
      return { stack, nodes, pods: between(({ pods }) => pods), isMeasured: below === above, millicores, mebibytes };
    });
  });
}

/** Returns the cells for the CPU ratio of one size's two totals, and for its target. */
function cpuRatioCells(pair: readonly Total[]): string[] {
  const bulrush = must(pair[0], "Bulrush's total");
  const calico = must(pair[1], "Calico's total");
  const ratio = bulrush.millicores / calico.millicores;
  const target = CPU_TARGETS[bulrush.nodes];
  if (target === undefined) return [formatNumber(ratio), ""];
  return [formatNumber(ratio), formatNumber(target) + (ratio > target ? MISSED : "")];
}

export function totalsTable(results: Results): string {
  const lines = Map.groupBy(totalsOf(results), ({ nodes }) => nodes)
    .values()
    .map((pair) =>
      [
        pair.slice(0, 1).map(({ nodes, isMeasured }) => `${formatNumber(nodes)}${isMeasured ? "" : " (interpolated)"}`),
        pair.slice(0, 1).map(({ pods }) => formatNumber(pods)),
        pair.map(({ millicores }) => `${formatNumber(millicores / 1000)} cores`),
        cpuRatioCells(pair),
        pair.map(({ mebibytes }) => `${formatNumber(mebibytes / 1024)} GiB`),
      ].flat(),
    )
    .toArray();
  const header = ["Nodes", "Pods", "Bulrush CPU", "Calico CPU", "Ratio", "Target", "Bulrush memory", "Calico memory"];
  return lines.length === 0 ? NOT_MEASURED : table(header, lines);
}
