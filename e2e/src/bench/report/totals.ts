/** The cost of a whole default install, computed from the per-process figures of `processes`. */
import { processCounts } from "../processes/install-shape.ts";
import { countsOf, SIZES } from "../processes/workload.ts";
import { NOT_MEASURED, table } from "./markdown.ts";
import { formatNumber, type Results } from "./results.ts";

const NODES = [5, 50, 250, 1000];
const METRICS = {
  millicores: "CPU, default install",
  mebibytes: "RSS, default install",
  privateMebibytes: "private memory, default install",
} as const;

interface Total {
  readonly stack: "bulrush" | "calico";
  readonly nodes: number;
  readonly pods: number;
  /** False if the per-process figures are interpolated. */
  readonly isMeasured: boolean;
  readonly millicores: number;
  readonly mebibytes: number;
  /** Undefined if the results lack private memory. */
  readonly privateMebibytes: number | undefined;
}

/** Returns the totals of both projects in the uniform mix. Leaves out the sizes that do not lie within the measured ones. */
export function totalsOf({ sizes }: Results): Total[] {
  const measured = sizes
    .map(({ size, rows }) => ({ size, rows: rows.filter((row) => row.case["mix"] !== "tenant") }))
    .filter(({ rows }) => rows.some(({ metric }) => metric === `agent ${METRICS.mebibytes}`))
    .map(({ size, rows }) => ({ rows, ...countsOf(SIZES[size]) }));
  const hasPrivate = measured.every(({ rows }) => rows.some(({ metric }) => metric.endsWith(METRICS.privateMebibytes)));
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
      const counts = Object.entries(processCounts(stack, nodes)).filter(([, count]) => count > 0);
      const figure = (metric: string): number =>
        between(({ rows }) => {
          const { value, reference } = rows.find((row) => row.metric === metric) ?? {};
          const own = stack === "bulrush" ? value : reference;
          if (own === undefined)
            throw new Error(`processes.jsonl lacks ${stack}'s "${metric}". Run with BULRUSH_CALICO_BIN.`);
          return own;
        });
      const sum = (metric: string): number =>
        counts.reduce((total, [role, count]) => total + count * figure(`${role} ${metric}`), 0);
      const [millicores, mebibytes] = [sum(METRICS.millicores), sum(METRICS.mebibytes)];
      const privateMebibytes = hasPrivate ? sum(METRICS.privateMebibytes) : undefined;
      return {
        stack,
        nodes,
        pods: between(({ pods }) => pods),
        isMeasured: below === above,
        millicores,
        mebibytes,
        privateMebibytes,
      };
    });
  });
}

function memoryCell({ mebibytes, privateMebibytes }: Total): string {
  const resident = `${formatNumber(mebibytes / 1024)} GiB`;
  return privateMebibytes === undefined ? resident : `${resident} (${formatNumber(privateMebibytes / 1024)} private)`;
}

export function totalsTable(results: Results): string {
  const lines = Map.groupBy(totalsOf(results), ({ nodes }) => nodes)
    .values()
    .map((pair) =>
      [
        pair.slice(0, 1).map(({ nodes, isMeasured }) => `${formatNumber(nodes)}${isMeasured ? "" : " (interpolated)"}`),
        pair.slice(0, 1).map(({ pods }) => formatNumber(pods)),
        pair.map(({ millicores }) => `${formatNumber(millicores / 1000)} cores`),
        pair.map(memoryCell),
      ].flat(),
    )
    .toArray();
  const header = ["Nodes", "Pods", "Bulrush CPU", "Calico CPU", "Bulrush RSS", "Calico RSS"];
  return lines.length === 0 ? NOT_MEASURED : table(header, lines);
}
