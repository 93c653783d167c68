import { parse, View } from "vega";
import { compile, type TopLevelSpec } from "vega-lite";
import { comparisons } from "./comparison.ts";
import { formatNumber, meetsTarget, type Results } from "./results.ts";

/** Okabe and Ito's palette, which readers with color blindness can tell apart. */
const [BLUE, VERMILION, GREEN, GRAY, BLACK] = ["#0072b2", "#d55e00", "#009e73", "#999999", "#222222"];

/** Renders a chart on an opaque background, which keeps it readable on light and dark pages. */
async function render(spec: TopLevelSpec): Promise<string> {
  const config = {
    font: "Helvetica, Arial, sans-serif",
    axis: { labelFontSize: 12, titleFontSize: 12, titleFontWeight: "normal", labelLimit: 0, gridColor: "#e8e8e8" },
    legend: { labelFontSize: 12, orient: "bottom", title: null },
    view: { stroke: null },
  } as const;
  const { spec: compiled } = compile({ ...spec, background: "white", padding: 12 }, { config });
  return `${await new View(parse(compiled), { renderer: "none" }).toSVG()}\n`;
}

/** Plots each ratio to Calico as a bar from 1, so wins point left and losses right, with a mark at its target. */
export function ratioPlot(results: Results): Promise<string> {
  const values = comparisons(results).map((row) => ({
    name: row.group === "Enforcement" ? row.label : `${row.group}: ${row.label}`,
    ratio: row.ratio,
    text: formatNumber(row.ratio),
    limit: row.limit,
    status: row.limit === undefined ? "No target" : meetsTarget(row) === true ? "Target met" : "Target missed",
  }));
  const extent = values.flatMap(({ ratio, limit = 1 }) => [ratio, limit, 1]);
  const x = {
    type: "quantitative",
    scale: { type: "log", domain: [Math.min(...extent) / 1.2, Math.max(...extent) * 1.2], nice: false },
    axis: { values: [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20], format: "~g" },
    title: "Bulrush / Calico, logarithmic. Left of 1, Bulrush is better.",
  };
  const colors = { domain: ["Target met", "Target missed", "No target"], range: [BLUE, VERMILION, GRAY] };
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
      {
        transform: [{ filter: "isValid(datum.limit)" }],
        mark: { type: "point", filled: true, opacity: 1, size: 70, color: BLACK, stroke: "white", strokeWidth: 1 },
        encoding: { x: { ...x, field: "limit" }, shape: { datum: "Target", scale: { range: ["diamond"] } } },
      },
      { mark: { type: "text", align: "left", x: width + 8, fontSize: 12 }, encoding: { text: { field: "text" } } },
    ],
  } as TopLevelSpec);
}

/** Each panel's title, and the metric of each of its lines. */
const PANELS = {
  "Typha RSS (MB)": { Settled: "typha RSS", Peak: "typha peak RSS" },
  "Agent RSS (MB)": { Settled: "agent RSS", Peak: "agent peak RSS" },
  "CPU under churn (cores)": { Typha: "typha CPU", Agent: "agent CPU" },
  "Write to kernel (ms)": { p99: "write to kernel, p99", Median: "write to kernel, p50" },
};

/** Plots memory, CPU and latency against the number of pods. Dashed lines are the targets. */
export function scalePlot({ sizes }: Results): Promise<string> {
  const pods = sizes.map(({ parameters }) => Number(parameters["pods"]));
  const concat = Object.entries(PANELS).map(([title, lines]) => {
    const values = Object.entries(lines).flatMap(([line, metric]) =>
      sizes.map((size, i) => ({ line, pods: pods[i], value: size.row(metric).value, limit: size.row(metric).limit })),
    );
    const y = { type: "quantitative", title: null, axis: { tickCount: 5 } };
    const target = { transform: [{ filter: "isValid(datum.limit)" }], encoding: { y: { ...y, field: "limit" } } };
    return {
      title,
      width: 320,
      height: 170,
      data: { values },
      layer: [
        {
          mark: { type: "line", point: { size: 50 } },
          encoding: {
            x: {
              field: "pods",
              type: "quantitative",
              title: "Pods",
              scale: { zero: true, nice: false },
              axis: { values: pods },
            },
            y: { ...y, field: "value" },
            color: { field: "line", scale: { domain: Object.keys(lines), range: [BLUE, GREEN] } },
          },
        },
        { ...target, mark: { type: "rule", color: VERMILION, strokeDash: [5, 4] } },
        {
          ...target,
          mark: { type: "text", text: "Target", color: VERMILION, align: "left", x: 4, dy: -7, fontSize: 12 },
        },
      ],
    };
  });
  return render({ columns: 2, spacing: 28, concat, resolve: { scale: { color: "independent" } } } as TopLevelSpec);
}
