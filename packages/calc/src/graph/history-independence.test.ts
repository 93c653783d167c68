import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey } from "@bulrush/model";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { anyKV, mixFields, type Step, steps } from "../testing/arbitraries.ts";
import { freshState, HOST, type KV, GraphHarness, update } from "../testing/harness.ts";

const RUNS = IS_LONG ? 10_000 : 80;

const CONFIG = { vxlanEnabled: true };

/** Applies the steps to a graph and returns the final datastore contents. */
function run(harness: GraphHarness, sequence: readonly Step[], syncAt: number): KV[] {
  const live = new Map<string, KV>();
  const set = (kv: KV): void => {
    live.set(formatKey(kv.key), kv);
    harness.graph.onUpdates([update(kv.key, kv.value)]);
  };
  for (const [i, step] of sequence.entries()) {
    if (i === syncAt) harness.inSync();
    if ("flush" in step) harness.flush();
    else if ("set" in step) set(step.set);
    else if ("change" in step) {
      const sameType = [...live.values()].filter((kv) => kv.key.type === step.like.key.type);
      const kv = sameType[step.change % Math.max(1, sameType.length)];
      const next = kv && mixFields(kv, step.like, step.fields);
      if (next !== undefined) set(next);
    } else {
      const kv = [...live.values()][step.drop % Math.max(1, live.size)];
      // Delete the key twice to check that a redundant deletion has no effect.
      if (kv === undefined) continue;
      live.delete(formatKey(kv.key));
      harness.graph.onUpdates([update(kv.key, undefined), update(kv.key, undefined)]);
    }
  }
  if (syncAt >= sequence.length) harness.inSync();
  harness.flush();
  return [...live.values()];
}

test("CalcGraph reaches the same state regardless of update history", () => {
  fc.assert(
    fc.property(steps, fc.nat({ max: 80 }), fc.constantFrom(HOST, "*"), (sequence, syncAt, hostname) => {
      const harness = new GraphHarness(hostname, CONFIG);
      const live = run(harness, sequence, syncAt);
      assert.deepEqual(harness.normalized, freshState(live, CONFIG, hostname));
      harness.flush();
      assert.deepEqual(harness.messages, [], "a flush without a change sends nothing");
      harness.graph.onUpdates(live.map(({ key }) => update(key, undefined)));
      harness.flush();
      assert.deepEqual(harness.normalized, freshState([], CONFIG, hostname), "deleting all keys leaves no state");
    }),
    { numRuns: RUNS },
  );
});

test("CalcGraph sends the same message sequence regardless of update order", () => {
  const shuffled = fc
    .uniqueArray(anyKV, { selector: (kv) => formatKey(kv.key), maxLength: 40, size: "max" })
    .chain((state) =>
      fc.tuple(fc.constant(state), fc.shuffledSubarray(state, { minLength: state.length, maxLength: state.length })),
    );
  fc.assert(
    fc.property(shuffled, (orders) => {
      const [a, b] = orders.map((state) => {
        const harness = new GraphHarness(HOST, CONFIG);
        harness.setState(state);
        harness.inSync();
        harness.flush();
        // The order of IP set members within a message is not significant.
        return harness.messages.map((message) =>
          message.msg === "IPSetUpdate" ? { ...message, members: message.members.toSorted() } : message,
        );
      });
      assert.deepEqual(a, b);
    }),
    { numRuns: RUNS / 4 },
  );
});
