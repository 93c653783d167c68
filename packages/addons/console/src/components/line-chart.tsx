import type { JSX } from "preact";
import { formatCount } from "../data/format.ts";
import { clippedMaximum } from "../data/series.ts";
import type { ChartProps } from "./chart-canvas.tsx";
import { useModule } from "./use-module.ts";

interface Props extends ChartProps {
  /** Text below the legend. */
  readonly note?: string;
}

/** Renders a titled line chart. Series that have the same name share a legend entry. */
export function LineChart({ note, ...chart }: Props): JSX.Element {
  const { module, error } = useModule(() => import("./chart-canvas.tsx"));
  const legend = new Map(chart.series.map((series) => [series.name, series]));
  const yMax = clippedMaximum(chart.series);
  return (
    <figure>
      <figcaption>{chart.label}</figcaption>
      <div class="chart">
        {module === undefined ? <p class="dim">{error ?? "Loading the chart …"}</p> : <module.ChartCanvas {...chart} />}
      </div>
      <ul class="legend">
        {[...legend.values()].map(({ name, color, style }) => (
          <li key={name}>
            <span class={`swatch ${style}`} style={{ color: `var(--${color})` }} /> {name}
          </li>
        ))}
      </ul>
      {note !== undefined && <p class="dim small">{note}</p>}
      {yMax && <p class="dim small">Limits above {formatCount(yMax)} are outside the range of this chart.</p>}
    </figure>
  );
}
