import type { JSX } from "preact";
import { useContext } from "preact/hooks";
import { HasCurrentState } from "../data/diagnosis.ts";
import { formatTime } from "../data/format.ts";
import type { GraphQuery } from "../graph/use-graph.ts";
import { Pending } from "./pending.tsx";

/** States whether the result of a graph query is loading, current or outdated. */
export function GraphBar({ query }: { readonly query: GraphQuery<unknown> }): JSX.Element {
  const { value, progress, error } = query;
  const hasCurrentState = useContext(HasCurrentState);
  if (error !== undefined) return <Pending polled={query} what="the cluster's state" showsLast />;
  if (value === undefined) return <p class="dim small">{progress ?? "Loading the cluster's state"} …</p>;
  const { atMs, status, unknownKeys } = value.snapshot;
  const warnings = [
    (value.isOutdated || progress !== undefined) && `As of ${formatTime(atMs)}. The cluster has changed; updating …`,
    status !== "in-sync" && `The manager is not in sync with the cluster (${status}).`,
    status === "in-sync" && !hasCurrentState && "The manager is not receiving changes, so this may be out of date.",
    unknownKeys > 0 && `${unknownKeys} unrecognized objects are skipped.`,
  ].filter(Boolean);
  return (
    <p class={`small ${warnings.length > 0 ? "text-warn" : "dim"}`}>
      {warnings.join(" ") || "Up to date with the cluster."}
    </p>
  );
}
