import { parse, View } from "vega";
import { compile, type TopLevelSpec } from "vega-lite";
import { CLUSTERS, sortedRows } from "./comparison.ts";
import { formatNumber, type Results } from "./results.ts";
import { labelOf } from "./tables.ts";
import { totalsOf } from "./totals.ts";

/** Okabe and Ito's palette, which readers with color blindness can tell apart. */
const [BLUE, VERMILION, GREEN, BLACK] = ["#0072b2", "#d55e00", "#009e73", "#222222"];

/** Renders a chart on an opaque background, which keeps it readable on light and dark pages. */
async function render(spec: TopLevelSpec): Promise<string> {
  const config = {
    font: "Helvetica, Arial, sans-serif",
    axis: { labelFontSize: 12, titleFontSize: 12, titleFontWeight: "normal", labelLimit: 0, gridColor: "#e8e8e8" },
    legend: { labelFontSize: 12, labelLimit: 0, orient: "bottom", title: null },
    view: { stroke: null },
  } as const;
  const { spec: compiled } = compile({ ...spec, background: "white", padding: 12 }, { config });
  return `${await new View(parse(compiled), { renderer: "none" }).toSVG()}\n`;
}

/** Plots each cost's ratio to Calico as a bar from 1, so wins point left and losses right. */
export function ratioPlot(results: Results): Promise<string> {
  const values = ["large", "small"].flatMap((size) =>
    sortedRows(results, size).flatMap(({ ratio, ...row }) => {
      if (!ratio || row.reference === undefined || row.unit === "%") return [];
      const status = ratio < 1 ? "Bulrush is better" : "Calico is better";
      const name = labelOf(row) + (row.case["mix"] === "tenant" ? ", tenant mix" : "");
      return [{ name, cluster: CLUSTERS[size], ratio, text: formatNumber(ratio), status }];
    }),
  );
  const extent = [1, ...values.map(({ ratio }) => ratio)];
  const x = {
    type: "quantitative",
    scale: { type: "log", domain: [Math.min(...extent) / 1.2, Math.max(...extent) * 1.2], nice: false },
    axis: { values: [0.01, 0.1, 1, 10], format: "~g" },
    title: "Bulrush / Calico, logarithmic",
  };
  const colors = { domain: ["Bulrush is better", "Calico is better"], range: [BLUE, VERMILION] };
  const width = 220;
  return render({
    data: { values },
    facet: { column: { field: "cluster", sort: null, title: null, header: { labelFontSize: 13 } } },
    spec: {
      width,
      height: { step: 20 },
      encoding: {
        y: {
          field: "name",
          type: "nominal",
          sort: null,
          title: null,
          axis: { ticks: false, domain: false, labelPadding: 8 },
        },
      },
      layer: [
        {
          mark: { type: "bar", height: 13 },
          encoding: { x: { ...x, field: "ratio" }, x2: { datum: 1 }, color: { field: "status", scale: colors } },
        },
        { mark: { type: "rule", color: BLACK }, encoding: { x: { datum: 1, type: "quantitative" }, y: null } },
        { mark: { type: "text", align: "left", x: width + 8, fontSize: 12 }, encoding: { text: { field: "text" } } },
      ],
    },
  } as TopLevelSpec);
}

/** Plots the totals of a default install per node, which keeps all sizes readable on one linear scale. */
export function totalsPlot(results: Results): Promise<string> {
  const panels = [
    ["Total CPU per node (millicores)", "millicores"],
    ["Total memory per node (MiB)", "mebibytes"],
  ] as const;
  const hconcat = panels.map(([title, field]) => ({
    title,
    width: 280,
    height: { step: 18 },
    data: {
      values: totalsOf(results).map((total) => ({
        name: `${formatNumber(total.nodes)} nodes${total.isMeasured ? "" : " (interpolated)"}`,
        stack:
          total.stack === "bulrush" ? "Bulrush: agents, Typha and manager" : "Calico: Felix, and Typha above 50 nodes",
        value: total[field] / total.nodes,
        text: formatNumber(total[field] / total.nodes),
      })),
    },
    encoding: {
      x: { field: "value", type: "quantitative", title: null, axis: { tickCount: 5 } },
      y: { field: "name", type: "nominal", sort: null, title: null },
      yOffset: { field: "stack" },
    },
    layer: [
      { mark: "bar", encoding: { color: { field: "stack", scale: { range: [BLUE, VERMILION] } } } },
      { mark: { type: "text", align: "left", dx: 4, fontSize: 12 }, encoding: { text: { field: "text" } } },
    ],
  }));
  return render({ spacing: 28, hconcat } as TopLevelSpec);
}

/** Each panel's title and metric, and whether it has a bar for each kind of node. */
const PANELS = [
  ["Agent RSS (MB)", "agent RSS", true],
  ["Agent CPU under churn (cores)", "agent CPU", true],
  ["Typha RSS (MB)", "typha RSS", false],
  ["Write to kernel, p99 (ms)", "write to kernel, p99", false],
] as const;

/** Plots memory, CPU and latency for each size, mix and kind of node. */
export function scalePlot({ sizes }: Results): Promise<string> {
  const concat = PANELS.map(([title, metric, isPerNode]) => {
    const values = sizes
      .flatMap(({ rows }) => rows.filter((row) => row.metric === metric))
      .flatMap(({ value, case: { pods, mix = "uniform", node = "typical" } }) => {
        const name = `${formatNumber(Number(pods))} pods${isPerNode ? `, ${node}` : ""}`;
        return isPerNode || node === "typical" ? [{ name, mix: `${mix} mix`, value }] : [];
      });
    return {
      title,
      width: 240,
      height: { step: 13 },
      data: { values },
      mark: "bar",
      encoding: {
        x: { field: "value", type: "quantitative", title: null, axis: { tickCount: 5 } },
        y: { field: "name", type: "nominal", sort: null, title: null },
        yOffset: { field: "mix" },
        color: { field: "mix", scale: { range: [BLUE, GREEN] } },
      },
    };
  });
  return render({ columns: 2, spacing: 28, concat } as TopLevelSpec);
}
