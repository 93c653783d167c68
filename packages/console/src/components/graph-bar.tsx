import type { JSX } from "preact";
import { formatCount } from "../data/format.ts";
import type { GraphView } from "../graph/use-graph.ts";

/** Renders the loaded snapshot's details, the loading progress and a refresh button. */
export function GraphBar({ graph }: { readonly graph: GraphView }): JSX.Element {
  const { snapshot, progress, error, load } = graph;
  return (
    <div class="row bar" aria-live="polite">
      {snapshot !== undefined && (
        <span class="dim">
          Sequence {snapshot.sequence} with {formatCount(snapshot.keys)} keys, loaded at{" "}
          {new Date(snapshot.atMs).toLocaleTimeString()}
          {snapshot.status === "in-sync" ? "" : `; sync status: ${snapshot.status}`}
          {snapshot.unknownKeys === 0 ? "" : `; ${snapshot.unknownKeys} unrecognized keys skipped`}
        </span>
      )}
      {progress !== undefined && <span>{progress} …</span>}
      {error !== undefined && <span class="text-bad">{error}</span>}
      <span class="grow" />
      <button type="button" onClick={load} disabled={progress !== undefined}>
        {snapshot === undefined ? "Load snapshot" : "Refresh"}
      </button>
    </div>
  );
}
