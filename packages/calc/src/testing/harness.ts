import assert from "node:assert/strict";
import { formatKey, type Key, sameValue, type Update, type Value } from "@bulrush/model";
import { CalcGraph } from "../graph/calc-graph.ts";
import type { CalcGraphConfig } from "../graph/config.ts";
import type { CalcMessage } from "../graph/message.ts";
import type { ParametersOf } from "../passthrough/config-batcher.ts";
import { DataplaneState } from "../state/dataplane-state.ts";
import { type NormalizedState, normalizeState } from "./normalized-state.ts";

/** A datastore key-value pair. */
export interface KV {
  readonly key: Key;
  readonly value: Value;
}

/** The datastore contents, in the order in which they are sent to the graph. */
export type State = readonly KV[];

/** The points in a test sequence at which the graph can be flushed. */
const FLUSH_STRATEGIES = ["each KV", "each KV twice", "each state", "end only"] as const;

export function update(key: Key, value: Value | undefined): Update {
  return { key, path: formatKey(key), value, revision: "1", type: value === undefined ? "deleted" : "updated" };
}

/** Connects a graph to an in-memory dataplane that checks message ordering. */
export class GraphHarness {
  readonly state: DataplaneState = new DataplaneState();
  /** Messages sent by the most recent flush. */
  messages: CalcMessage[] = [];
  readonly graph: CalcGraph;
  #inSync = false;
  #current = new Map<string, { readonly key: Key; readonly value: Value }>();

  constructor(hostname: string = HOST, config: Partial<CalcGraphConfig> = {}, parametersOf?: ParametersOf) {
    const sink = (message: CalcMessage): void => {
      this.messages.push(message);
      if (!this.#inSync) {
        const gated = ["WorkloadEndpointUpdate", "HostEndpointUpdate", "ConfigUpdate", "Encapsulation", "InSync"];
        assert.ok(!gated.includes(message.msg), `${message.msg} was sent before the datastore was in sync`);
      }
      if (message.msg !== "DatastoreNotReady") this.state.apply(message);
    };
    this.graph = new CalcGraph({ hostname, sink, config, ...(parametersOf && { parametersOf }) });
  }

  inSync(): void {
    this.#inSync = true;
    this.graph.onStatusUpdated("in-sync");
  }

  flush(): void {
    this.messages = [];
    this.graph.flush();
  }

  /** Sends the updates that change the datastore contents to `next`: deletions first, then additions and changes. */
  setState(next: State, afterEach: () => void = () => undefined, times = 1): void {
    const desired = new Map(next.map((kv) => [formatKey(kv.key), kv]));
    const updates: Update[] = [];
    for (const [path, { key }] of this.#current) if (!desired.has(path)) updates.push(update(key, undefined));
    for (const [path, { key, value }] of desired) {
      const existing = this.#current.get(path);
      if (existing === undefined || !sameValue(existing.value, value)) updates.push(update(key, value));
    }
    this.#current = desired;
    for (const change of updates)
      for (let i = 0; i < times; i++) {
        this.graph.onUpdates([change]);
        afterEach();
      }
  }

  get normalized(): NormalizedState {
    return normalizeState(this.state);
  }
}

export const HOST = "own-node";

/** Returns named variants of a state sequence: reversed, merged, split and interleaved with empty states. */
function expand(states: readonly State[]): [string, readonly State[]][] {
  const out: [string, readonly State[]][] = [
    ["original order", states],
    ["KVs reversed", states.map((state) => [...state].reverse())],
    ["states reversed", [...states].reverse()],
    ["empty between", states.flatMap((state) => [state, []])],
    ["all squashed into one", [[...new Map(states.flat().map((kv) => [formatKey(kv.key), kv])).values()]]],
  ];
  for (const [i, state] of states.entries()) out.push([`state ${i} alone`, [state]]);
  return out;
}

/** Returns the dataplane state of a new graph that receives `state` before its first flush. */
export function freshState(
  state: State,
  config: Partial<CalcGraphConfig> = {},
  hostname: string = HOST,
): NormalizedState {
  const harness = new GraphHarness(hostname, config);
  harness.setState(state);
  harness.inSync();
  harness.flush();
  return harness.normalized;
}

/**
 * Checks that the graph's output is independent of update history. Calls `check` with a new graph's result for each
 * state, then replays the states in several orders with every flush strategy and expects the same results.
 */
export function runSequence(
  states: readonly State[],
  check: (state: State, actual: NormalizedState) => void,
  config: Partial<CalcGraphConfig> = {},
): void {
  const fresh = new Map(states.map((state) => [state, freshState(state, config)]));
  for (const [state, normalized] of fresh) check(state, normalized);
  const empty = freshState([], config);
  const expected = (state: State): NormalizedState =>
    state.length === 0 ? empty : (fresh.get(state) ?? freshState(state, config));
  for (const [order, sequence] of expand(states))
    for (const strategy of FLUSH_STRATEGIES)
      for (const syncFirst of [true, false]) {
        const harness = new GraphHarness(HOST, config);
        const describeStep = (i: number): string =>
          `${order}, flushed ${strategy}, in sync ${syncFirst ? "first" : "last"}, after state ${i}`;
        if (syncFirst) harness.inSync();
        for (const [i, state] of sequence.entries()) {
          const flush = (): void => harness.flush();
          if (strategy === "each KV") harness.setState(state, flush);
          else if (strategy === "each KV twice") harness.setState(state, flush, 2);
          else harness.setState(state);
          if (strategy === "end only" || !syncFirst) continue;
          harness.flush();
          assert.deepEqual(harness.normalized, expected(state), describeStep(i));
          harness.flush();
          assert.deepEqual(harness.messages, [], `a second flush sent messages: ${describeStep(i)}`);
        }
        if (!syncFirst) harness.inSync();
        harness.flush();
        const last = sequence.at(-1);
        if (last !== undefined) assert.deepEqual(harness.normalized, expected(last), describeStep(sequence.length));
        harness.setState([]);
        harness.flush();
        assert.deepEqual(harness.normalized, empty, `${describeStep(sequence.length)}, then emptied`);
      }
}
