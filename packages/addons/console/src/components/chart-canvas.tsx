import {
  Chart,
  type ChartDataset,
  type ChartOptions,
  LinearScale,
  LineController,
  LineElement,
  PointElement,
  Tooltip,
} from "chart.js";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { formatCount } from "../data/format.ts";
import { clippedMaximum, type ColorName, type Series } from "../data/series.ts";

Chart.register(LinearScale, LineController, LineElement, PointElement, Tooltip);
Chart.defaults.font.family = "system-ui, sans-serif";

export interface ChartProps {
  /** Describes the chart to screen readers. */
  readonly label: string;
  readonly series: readonly Series[];
  /** In Unix milliseconds. */
  readonly xRange: readonly [min: number, max: number];
  /** Defaults to `formatCount`. */
  readonly formatY?: (value: number) => string;
}

/** Draws lines with Chart.js. Import this module lazily. */
export function ChartCanvas(props: ChartProps): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const chart = useRef<Chart<"line">>(undefined);
  useEffect(() => {
    const draw = (): void => {
      if (canvas.current === null) return;
      chart.current ??= new Chart(canvas.current, { type: "line", data: { datasets: [] } });
      chart.current.options = chartOptions(props);
      chart.current.data.datasets = props.series.map(toDataset);
      chart.current.update();
    };
    draw();
    // A canvas keeps its colors when the theme changes.
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    const observer = new MutationObserver(draw);
    scheme.addEventListener("change", draw);
    observer.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    return () => {
      scheme.removeEventListener("change", draw);
      observer.disconnect();
    };
  }, [props.series]);
  useEffect(() => () => chart.current?.destroy(), []);
  return <canvas ref={canvas} role="img" aria-label={props.label} />;
}

/** Returns a color of the current theme as `rgb()`, because a canvas cannot use CSS variables. */
function colorOf(name: ColorName): string {
  // A variable's own computed value is the unresolved light-dark() call, so apply it to an element.
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = `var(--${name})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

function toDataset({ name, color, style, points }: Series): ChartDataset<"line"> {
  return {
    label: name,
    data: [...points],
    borderColor: colorOf(color),
    backgroundColor: colorOf(color),
    borderWidth: 2,
    borderDash: style === "limit" ? [6, 4] : [],
    pointRadius: style === "dots" || points.length === 1 ? 2 : 0,
    pointHoverRadius: 6,
    ...(style !== "limit" && { clip: false }),
  };
}

function chartOptions({ series, xRange: [min, max], formatY = formatCount }: ChartProps): ChartOptions<"line"> {
  const yMax = clippedMaximum(series);
  const axis = { type: "linear", grid: { color: colorOf("line") }, border: { color: colorOf("line") } } as const;
  const ticks = { color: colorOf("dim"), precision: 0, maxTicksLimit: 6, maxRotation: 0, autoSkipPadding: 16 };
  const formatX = (value: number): string => new Date(value).toLocaleTimeString([], { timeStyle: "short" });
  // Chart.js would choose round numbers of milliseconds, which are not whole minutes.
  const minutes = [1, 2, 5, 10, 15, 30].find((step) => max - min <= 5 * step * 60_000) ?? 60;
  return {
    animation: false,
    maintainAspectRatio: false,
    parsing: false,
    interaction: { mode: "nearest", intersect: false },
    scales: {
      x: {
        ...axis,
        min,
        max,
        ticks: {
          ...ticks,
          stepSize: minutes * 60_000,
          includeBounds: false,
          maxTicksLimit: 12,
          callback: (value) => formatX(Number(value)),
        },
      },
      y: {
        ...axis,
        min: 0,
        ...(yMax === undefined ? { grace: "5%" } : { max: yMax }),
        ticks: { ...ticks, callback: (value) => formatY(Number(value)) },
      },
    },
    plugins: {
      tooltip: {
        callbacks: {
          title: ([item]) => new Date(item?.parsed.x ?? 0).toLocaleTimeString(),
          label: ({ dataset, parsed }) => `${dataset.label}: ${formatY(parsed.y ?? 0)}`,
        },
      },
    },
  };
}
