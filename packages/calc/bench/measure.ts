import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Update } from "@bulrush/model";
import { cpuMs } from "@bulrush/testkit/bench";
import { CalcGraph } from "../src/graph/calc-graph.ts";
import { countMessage, emptyOutputs, type Outputs } from "./outputs.ts";

export interface LoadResult {
  readonly outputs: Outputs;
  /** CPU time to process the updates, the in-sync status and the flush. Excludes generating the updates. */
  readonly cpuMs: number;
  /** Heap size after garbage collection, with the graph retained and the input updates released. */
  readonly heapMB: number;
  /** Resident set size after loading the graph. */
  readonly residentMB: number;
  readonly graph: CalcGraph;
}

const MB = 2 ** 20;
/** Number of updates per batch in `measureStream`. */
const BATCH_SIZE = 1000;

let collect: (() => void) | undefined;

/** Runs garbage collection twice, so that objects released by finalizers are also collected. */
export function collectGarbage(): void {
  if (collect === undefined) {
    setFlagsFromString("--expose-gc");
    collect = runInNewContext("gc") as () => void;
  }
  collect();
  collect();
}

/** Returns a graph whose messages are counted in `outputs`. */
export function countingGraph(outputs: Outputs, hostname = "localhost"): CalcGraph {
  return new CalcGraph({ hostname, sink: (message) => countMessage(outputs, message) });
}

function liveHeapMB(): number {
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / MB;
}

/** Measures loading a graph with one batch of updates, the in-sync status and one flush. `makeUpdates` is not timed. */
export function measureLoad(makeUpdates: () => Update[]): LoadResult {
  const outputs = emptyOutputs();
  const graph = countingGraph(outputs);
  const updates = makeUpdates();
  const time = load(graph, updates);
  const residentMB = process.memoryUsage.rss() / MB;
  // Empty the array so that a remaining reference to it cannot keep the updates alive.
  updates.length = 0;
  return { outputs, cpuMs: time, heapMB: liveHeapMB(), residentMB, graph };
}

function load(graph: CalcGraph, updates: Update[]): number {
  collectGarbage();
  const start = process.cpuUsage();
  graph.onUpdates(updates);
  graph.onStatusUpdated("in-sync");
  graph.flush();
  return cpuMs(start);
}

/** Measures loading a graph in short-lived batches, as a sync client does. Only time spent in the graph is counted. */
export function measureStream(updates: Iterable<Update>, hostname = "localhost"): LoadResult {
  const outputs = emptyOutputs();
  const graph = countingGraph(outputs, hostname);
  let time = 0;
  const sendBatch = (batch: readonly Update[]): void => {
    const start = process.cpuUsage();
    graph.onUpdates(batch);
    time += cpuMs(start);
  };
  let batch: Update[] = [];
  for (const update of updates) {
    batch.push(update);
    if (batch.length < BATCH_SIZE) continue;
    sendBatch(batch);
    batch = [];
  }
  sendBatch(batch);
  batch = [];
  const start = process.cpuUsage();
  graph.onStatusUpdated("in-sync");
  graph.flush();
  time += cpuMs(start);
  const residentMB = process.memoryUsage.rss() / MB;
  return { outputs, cpuMs: time, heapMB: liveHeapMB(), residentMB, graph };
}
