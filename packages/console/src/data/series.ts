import type { ColorName } from "../components/use-colors.ts";

/** One line of a chart. */
export interface Series {
  readonly name: string;
  readonly color: ColorName;
  /** A `limit` is dashed, `dots` is a line through sparse samples, and a `marker` is a large point without a line. */
  readonly style: "line" | "limit" | "dots" | "marker";
  /** Sorted by `x`. */
  readonly points: readonly { readonly x: number; readonly y: number }[];
}

/** A limit that is this many times the peak load would flatten the load against the axis. */
const MAX_LIMIT_RATIO = 8;

/** Returns the top of a y-axis that leaves out the limits, or undefined if the lowest limit fits on the chart. */
export function clippedMaximum(series: readonly Series[]): number | undefined {
  let peak = 1;
  let lowestLimit = Infinity;
  for (const { style, points } of series)
    for (const { y } of points) {
      if (style === "limit") lowestLimit = Math.min(lowestLimit, y);
      else peak = Math.max(peak, y);
    }
  return lowestLimit > MAX_LIMIT_RATIO * peak ? Math.ceil(peak * 1.25) : undefined;
}
