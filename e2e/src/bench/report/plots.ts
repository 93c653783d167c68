import { parse, View } from "vega";
import { compile, type TopLevelSpec } from "vega-lite";
import { comparisons } from "./comparison.ts";
import { formatNumber, type Results } from "./results.ts";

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

/** Plots each ratio to Calico as a bar from 1, so wins point left and losses right. */
export function ratioPlot(results: Results): Promise<string> {
  const values = comparisons(results).map((row) => ({
    name: row.group === "Enforcement" ? row.label : `${row.group}: ${row.label}`,
    ratio: row.ratio,
    text: formatNumber(row.ratio),
    status: row.ratio < 1 ? "Bulrush is better" : "Calico is better",
  }));
  const extent = [1, ...values.map(({ ratio }) => ratio)];
  const x = {
    type: "quantitative",
    scale: { type: "log", domain: [Math.min(...extent) / 1.2, Math.max(...extent) * 1.2], nice: false },
    axis: { values: [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20], format: "~g" },
    title: "Bulrush / Calico, logarithmic. Left of 1, Bulrush is better.",
  };
  const colors = { domain: ["Bulrush is better", "Calico is better"], range: [BLUE, VERMILION] };
  const width = 440;
  return render({
    width,
    height: { step: 22 },
    data: { values },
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
  } as TopLevelSpec);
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
