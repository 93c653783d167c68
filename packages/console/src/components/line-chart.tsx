import type { JSX } from "preact";
import type { Series } from "../data/series.ts";
import type { ChartProps } from "./chart-canvas.tsx";
import { useModule } from "./use-module.ts";

interface Props extends ChartProps {
  /** Text below the legend. */
  readonly note?: string | undefined;
}

/** Renders a titled line chart. Series that have the same name share a legend entry. */
export function LineChart({ note, ...chart }: Props): JSX.Element {
  const { module, error } = useModule(() => import("./chart-canvas.tsx"));
  const legend = new Map(chart.series.map((series) => [series.name, series]));
  return (
    <figure>
      <figcaption>{chart.label}</figcaption>
      <div class="chart">
        {module === undefined ? <p class="dim">{error ?? "Loading the chart …"}</p> : <module.ChartCanvas {...chart} />}
      </div>
      <ul class="legend">
        {[...legend.values()].map(({ name, color, style }) => (
          <LegendItem key={name} {...{ name, color, style }} />
        ))}
      </ul>
      {note !== undefined && <p class="dim small">{note}</p>}
    </figure>
  );
}

/** Renders a list item with a sample of a line, a marker or a map node. */
export function LegendItem({
  name,
  color,
  style,
}: Pick<Series, "name" | "color"> & { readonly style: Series["style"] | "node" }): JSX.Element {
  return (
    <li>
      <span class={`swatch ${style}`} style={{ color: `var(--${color})` }} /> {name}
    </li>
  );
}
