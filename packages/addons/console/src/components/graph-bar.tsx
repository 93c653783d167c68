import type { JSX } from "preact";
import { formatTime } from "../data/format.ts";
import type { GraphQuery } from "../graph/use-graph.ts";

/** States whether the result of a graph query is loading, current or outdated. */
export function GraphBar({ query: { value, progress, error } }: { readonly query: GraphQuery<unknown> }): JSX.Element {
  if (error !== undefined) return <p class="notice bad">Failed to load the cluster's state: {error}</p>;
  if (value === undefined) return <p class="dim small">{progress ?? "Loading the cluster's state"} …</p>;
  const { atMs, status, unknownKeys } = value.snapshot;
  const warnings = [
    (value.isOutdated || progress !== undefined) && `As of ${formatTime(atMs)}. The cluster has changed; updating …`,
    status !== "in-sync" && `The manager is not in sync with the cluster (${status}).`,
    unknownKeys > 0 && `${unknownKeys} unrecognized objects are skipped.`,
  ].filter(Boolean);
  return (
    <p class={`small ${warnings.length > 0 ? "text-warn" : "dim"}`}>
      {warnings.join(" ") || "Up to date with the cluster."}
    </p>
  );
}
