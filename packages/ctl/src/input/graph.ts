import { CalcGraph, type CalcGraphConfig, type CalcMessage } from "@bulrush/calc";
import type { Update } from "@bulrush/model";

/** Creates a calculation graph, syncs it with `updates` and flushes it. `sink` receives all messages in order. */
export function createSyncedGraph(
  updates: readonly Update[],
  hostname: string,
  sink: (message: CalcMessage) => void,
  config: Partial<CalcGraphConfig> = {},
): CalcGraph {
  const graph = new CalcGraph({ hostname, sink, config });
  graph.onStatusUpdated("resync");
  graph.onUpdates(updates);
  graph.onStatusUpdated("in-sync");
  graph.flush();
  return graph;
}
