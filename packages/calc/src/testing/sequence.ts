import assert from "node:assert/strict";
import { test } from "node:test";
import type { CalcGraphConfig } from "../graph/config.ts";
import { runSequence, type State } from "./harness.ts";
import type { NormalizedState } from "./normalized-state.ts";

/** The expected dataplane state. Omitted sections are not checked. Policies and profiles are compared by name only. */
interface Expected {
  readonly ipSets?: Readonly<Record<string, readonly string[]>>;
  readonly policies?: readonly string[];
  readonly profiles?: readonly string[];
  readonly workloadTiers?: NormalizedState["workloadTiers"];
  readonly hostTiers?: NormalizedState["hostTiers"];
  readonly others?: Readonly<Record<string, unknown>>;
  readonly also?: (actual: NormalizedState) => void;
}

/** A datastore state and the dataplane state that it must produce. */
export interface ExpectedState {
  readonly name: string;
  readonly kvs: State;
  readonly expect: Expected;
}

/** Defines a test that checks each state's expectations under several update orders and flush strategies. */
export function sequence(name: string, states: readonly ExpectedState[], config: Partial<CalcGraphConfig> = {}): void {
  void test(name, () => {
    runSequence(
      states.map((state) => state.kvs),
      (kvs, actual) => {
        const state = states.find((candidate) => candidate.kvs === kvs);
        assert.ok(state !== undefined);
        compare(state, actual);
      },
      config,
    );
  });
}

function compare({ name, expect }: ExpectedState, actual: NormalizedState): void {
  const sorted = (sets: Readonly<Record<string, readonly string[]>>): unknown =>
    Object.fromEntries(Object.entries(sets).map(([id, members]) => [id, members.toSorted()]));
  if (expect.ipSets !== undefined) assert.deepEqual(actual.ipSets, sorted(expect.ipSets), name);
  if (expect.policies !== undefined) assert.deepEqual(Object.keys(actual.policies), expect.policies.toSorted(), name);
  if (expect.profiles !== undefined) assert.deepEqual(Object.keys(actual.profiles), expect.profiles.toSorted(), name);
  if (expect.workloadTiers !== undefined) assert.deepEqual(actual.workloadTiers, expect.workloadTiers, name);
  if (expect.hostTiers !== undefined) assert.deepEqual(actual.hostTiers, expect.hostTiers, name);
  for (const [section, value] of Object.entries(expect.others ?? {}))
    assert.deepEqual(actual.others[section], value, `${name}: ${section}`);
  expect.also?.(actual);
}
