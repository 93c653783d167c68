import { deepEqual, equal } from "node:assert/strict";
import { formatKey, type Update } from "@bulrush/model";
import { GraphHarness, type KV, update } from "../harness.ts";
import { actualState } from "./actual-state.ts";
import type { View } from "./contents.ts";
import { expectedState } from "./expected-state.ts";
import { isReady, parametersOf } from "./passthrough.ts";
import type { Plain } from "./plain.ts";
import { ruleIds } from "./rule-ids.ts";
import type { Sequence } from "./sequence.ts";

/** Called after each flush whose result matches the brute-force model. */
export type OnFlush = (view: View, expected: Readonly<Record<string, Plain>>) => void;

/**
 * Feeds a sequence of test steps to a calculation graph. Throws at the first flush whose result differs from a
 * brute-force recomputation.
 */
export function runSequence(sequence: Sequence, onFlush?: OnFlush): void {
  const harness = new GraphHarness(sequence.view.hostname, sequence.view.config, parametersOf);
  const contents = new Map<string, KV>();
  let batch: Update[] = [];
  const send = (): void => {
    harness.graph.onUpdates(batch);
    batch = [];
  };
  const enqueue = (next: Update): void => {
    batch.push(next);
    if (batch.length >= sequence.batch) send();
  };
  let synced = false;
  let wasReady: boolean | undefined;
  for (const step of sequence.steps) {
    if ("set" in step) {
      contents.set(formatKey(step.set.key), step.set);
      enqueue(update(step.set.key, step.set.value));
      continue;
    }
    if ("drop" in step) {
      contents.delete(formatKey(step.drop));
      enqueue(update(step.drop, undefined));
      continue;
    }
    send();
    if ("status" in step) {
      if (step.status === "in-sync") {
        synced = true;
        harness.inSync();
      } else harness.graph.onStatusUpdated(step.status);
    } else {
      harness.flush();
      const sent = harness.messages.map(({ msg }) => msg);
      const view: View = { ...sequence.view, contents: new Map(contents) };
      const expected = expectedState(view, synced);
      const actual = actualState(harness.state, synced);
      if (JSON.stringify(actual) !== JSON.stringify(expected)) {
        for (const [section, value] of Object.entries(expected)) deepEqual(actual[section], value, section);
        deepEqual(actual, expected);
      }
      const ids = ruleIds(harness.state);
      deepEqual(ids.actual, ids.expected, "rule ids");
      if (synced) {
        const inSyncs = sent.filter((msg) => msg === "InSync").length;
        equal(inSyncs, wasReady === undefined ? 1 : 0, "InSync is sent once, on the first flush after in-sync");
        const ready = isReady(view);
        const sentNotReady = sent.includes("DatastoreNotReady");
        if (ready || wasReady !== false) equal(sentNotReady, !ready, "DatastoreNotReady");
        wasReady = ready;
      }
      harness.flush();
      deepEqual(harness.messages, [], "a flush without changes sends no messages");
      onFlush?.(view, expected);
    }
  }
}
