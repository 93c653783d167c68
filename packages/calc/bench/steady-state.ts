import type { Update } from "@bulrush/model";
import { cpuMs } from "@bulrush/testkit/bench";
import type { CalcGraph } from "../src/graph/calc-graph.ts";
import { checkOutput } from "./figure.ts";
import { collectGarbage } from "./measure.ts";
import { emptyOutputs, type Outputs } from "./outputs.ts";

/** A benchmark operation: a change that is applied to many targets and then reverted. */
export interface Operation {
  readonly name: string;
  readonly targets: number;
  /** Number of times that each target object is changed and reverted in one measurement. */
  readonly rounds: number;
  readonly repeats: number;
  /**
   * Whether to revert each change before applying the next. By default, all changes are applied and then all are
   * reverted.
   */
  readonly interleaved?: boolean;
  /** Number of updates per flush. Defaults to 1. */
  readonly perFlush?: number;
  /** Set to "revert" to measure only the revert phase. By default, both the apply and revert phases are measured. */
  readonly phases?: "revert";
  set(target: number): Update;
  revert(target: number): Update;
  /** The number of outputs of each type that Calico's calculation graph produces per measured update. */
  readonly expected: Readonly<Partial<Record<keyof Outputs, number>>>;
}

/** A loaded graph and its output counters, which are reset before each measurement. */
export interface LoadedGraph {
  readonly graph: CalcGraph;
  readonly outputs: Outputs;
}

/** Relative tolerance for output counts, because the expected counts are rounded. */
const TOLERANCE = 0.02;

/** Returns the median CPU time per update in microseconds. Throws if the output counts differ from Calico's. */
export function measureOperation(loaded: LoadedGraph, operation: Operation): number {
  const changes: Update[] = [];
  const reverts: Update[] = [];
  for (let target = 0; target < operation.targets; target++) {
    changes.push(operation.set(target));
    reverts.push(operation.revert(target));
  }
  const times: number[] = [];
  for (let repeat = 0; repeat < operation.repeats; repeat++) {
    collectGarbage();
    let time = 0;
    for (let round = 0; round < operation.rounds; round++) time += measureRound(loaded, operation, changes, reverts);
    times.push(time / operation.rounds);
  }
  return times.toSorted((a, b) => a - b)[times.length >> 1] ?? Number.NaN;
}

/** Runs one benchmark round, which changes a set of resources and reverts them. Returns microseconds per update. */
function measureRound(
  loaded: LoadedGraph,
  operation: Operation,
  changes: readonly Update[],
  reverts: readonly Update[],
): number {
  const { name, targets, interleaved, perFlush = 1, phases, expected } = operation;
  const { graph, outputs } = loaded;
  reset(outputs);
  let start = process.cpuUsage();
  if (interleaved === true)
    applyUpdates(
      graph,
      changes.flatMap((update, index) => [update, reverts[index] as Update]),
      perFlush,
    );
  else {
    applyUpdates(graph, changes, perFlush);
    if (phases === "revert") {
      reset(outputs);
      start = process.cpuUsage();
    }
    applyUpdates(graph, reverts, perFlush);
  }
  const time = cpuMs(start);
  const updates = phases === "revert" ? targets : 2 * targets;
  for (const [field, count] of Object.entries(expected))
    checkOutput(`${name}: ${field} per update`, outputs[field as keyof Outputs] / updates, count, TOLERANCE);
  return (time * 1000) / updates;
}

function reset(outputs: Outputs): void {
  Object.assign(outputs, emptyOutputs());
}

function applyUpdates(graph: CalcGraph, updates: readonly Update[], perFlush: number): void {
  for (let index = 0; index < updates.length; index += perFlush) {
    graph.onUpdates(updates.slice(index, index + perFlush));
    graph.flush();
  }
}
