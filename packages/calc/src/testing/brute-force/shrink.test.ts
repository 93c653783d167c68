import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import type { Policy, Rule } from "@bulrush/model";
import { Choices } from "@bulrush/testkit";
import { randomSequence, type Sequence, type Step } from "./sequence.ts";
import { shrink } from "./shrink.ts";

const policyOf = (step: Step): Policy | undefined =>
  "set" in step && step.set.key.type === "Policy" ? (step.set.value as Policy) : undefined;

/** `shrink` never removes a field named `metadata`, because resources need it. */
const isPlainLog = ({ action, metadata }: Rule): boolean => action === "log" && metadata === undefined;

/** Simulates a bug that occurs when the calculation graph is flushed after it receives an inbound Log rule. */
function fails({ steps }: Sequence): boolean {
  const index = steps.findIndex((step) => policyOf(step)?.inbound_rules.some(isPlainLog));
  return index >= 0 && steps.slice(index).some((step) => "flush" in step);
}

test("shrink() keeps only the steps and fields that cause the failure", () => {
  let seed = 1;
  let sequence = randomSequence(new Choices(seededRandom(seed)));
  while (!fails(sequence)) sequence = randomSequence(new Choices(seededRandom(++seed)));
  const shrunk = shrink(sequence, fails);
  assert.ok(sequence.steps.length > 5);
  assert.equal(shrunk.steps.length, 2);
  const [first, last] = shrunk.steps;
  const policy = first && policyOf(first);
  assert.deepEqual(policy?.inbound_rules, [{ action: "log" }]);
  assert.deepEqual(policy.outbound_rules, []);
  assert.equal(policy.order, undefined);
  assert.deepEqual(last, { flush: true });
});

test("shrink() stops when its attempt budget is exhausted", () => {
  let attempts = 0;
  const sequence = randomSequence(new Choices(seededRandom(1)));
  const neverFails = (): boolean => {
    attempts++;
    return false;
  };
  assert.equal(shrink(sequence, neverFails, 7), sequence);
  assert.equal(attempts, 7);
});
