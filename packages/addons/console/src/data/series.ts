import { maxOf } from "@bulrush/base";

const SERIES_COLORS = 8;

/** The name of a color variable in console.css. */
export type ColorName = "text" | "dim" | "line" | "bad" | `series-${number}`;

/** Returns the color of the series at `index`. The colors repeat. */
export function seriesColor(index: number): ColorName {
  return `series-${index % SERIES_COLORS}`;
}

/** One line of a chart. */
export interface Series {
  readonly name: string;
  readonly color: ColorName;
  /** A `limit` is dashed, and `dots` is a line through sparse samples. */
  readonly style: "line" | "limit" | "dots";
  /** Sorted by `x`. */
  readonly points: readonly { readonly x: number; readonly y: number }[];
}

/** A limit that is this many times the peak load would flatten the load against the axis. */
const MAX_LIMIT_RATIO = 5;

/** Returns the top of a y-axis that leaves out the limits far above the load, or undefined if all limits fit. */
export function clippedMaximum(series: readonly Series[]): number | undefined {
  const valuesOf = (isLimit: boolean): number[] =>
    series.flatMap(({ style, points }) => ((style === "limit") === isLimit ? points.map(({ y }) => y) : []));
  const peak = Math.max(1, maxOf(valuesOf(false)));
  const limits = valuesOf(true);
  const fitting = limits.filter((limit) => limit <= MAX_LIMIT_RATIO * peak);
  if (fitting.length === limits.length) return undefined;
  const top = 1.1 * Math.max(peak, maxOf(fitting));
  const step = Math.max(1, 10 ** Math.floor(Math.log10(top)) / 2);
  return Math.ceil(top / step) * step;
}
