/** Checks the NetworkPolicy cases with `explain`. `npm run e2e -- oracle-kernel` checks them with real packets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { IS_LONG, SEED } from "@bulrush/testkit";
import type { Cell } from "../../harness/lab/cells.ts";
import { FlowEvaluator } from "../../harness/lab/verdicts.ts";
import { networkPolicyCases, sampleCases } from "../../harness/oracles/network-policy-cases.ts";
import type { ClusterState } from "../../harness/oracles/network-policy-evaluator.ts";
import { cellsOf, resourcesOf } from "../../harness/oracles/network-policy-fixture.ts";

/**
 * Returns the flows to check. If no policy mentions ports, the short form takes every sixth flow. Pods have seven
 * ports, so that still covers every pair of pods, each time with another port.
 */
function flowsOf(state: ClusterState): Cell[] {
  const isComplete = IS_LONG || JSON.stringify(state.policies).includes('"ports"');
  return cellsOf(state).filter((_, i) => isComplete || i % 6 === 0);
}

const CASES = networkPolicyCases().map(({ steps, ...rest }) => ({
  ...rest,
  steps: steps.map((state) => ({ state, cells: flowsOf(state) })),
}));

function findMismatches(evaluator: FlowEvaluator, cells: readonly Cell[]): string[] {
  return cells.flatMap((cell) => {
    const { from, to, protocol, port } = cell;
    const explanation = evaluator.explain({
      source: { workload: from },
      destination: { workload: to },
      protocol,
      port,
    });
    if ((explanation.verdict === "allow") === cell.connects) return [];
    const reasons = [explanation.egress?.why, explanation.ingress?.why].join(" / ");
    return [
      `${from} -> ${to} ${protocol}/${port}: expected ${cell.connects ? "allow" : "deny"}, got ${explanation.verdict} (${reasons})`,
    ];
  });
}

/** One calculation graph follows the steps of all cases, as an agent's does in the scenarios. */
const incremental = new FlowEvaluator();
const reversed = new FlowEvaluator();

for (const { title, steps } of CASES) {
  test(title, () => {
    for (const [i, { state, cells }] of steps.entries()) {
      const { updates, problems } = convertResources(resourcesOf(state));
      assert.deepEqual(problems, []);
      incremental.update(updates);
      assert.deepEqual(findMismatches(incremental, cells), [], `step ${i}, incremental`);
      // The order of updates matters most when objects change, so the short form varies it only for those steps.
      if (i === 0 && !IS_LONG) continue;
      reversed.update(updates.toReversed());
      assert.deepEqual(findMismatches(reversed, cells), [], `step ${i}, reverse order`);
      const fresh = new FlowEvaluator();
      fresh.update(updates);
      assert.deepEqual(findMismatches(fresh, cells), [], `step ${i}, from scratch`);
    }
  });
}

test("at least 230 uniquely titled cases each have both verdicts, and each step changes the expected flows", () => {
  assert.ok(CASES.length >= 230);
  assert.equal(new Set(CASES.map(({ title }) => title)).size, CASES.length);
  for (const { title, steps } of CASES) {
    assert.equal(new Set(steps[0]?.cells.map(({ connects }) => connects)).size, 2, title);
    for (let i = 1; i < steps.length; i++)
      assert.notDeepEqual(steps[i]?.cells, steps[i - 1]?.cells, `${title}, step ${i}`);
  }
});

test("sampleCases() covers every family before it repeats one, and depends only on the seed", () => {
  const families = new Set(CASES.map(({ family }) => family));
  const sample = sampleCases(families.size, SEED);
  assert.deepEqual(new Set(sample.map(({ family }) => family)), families);
  assert.deepEqual(sampleCases(families.size, SEED), sample);
  assert.notDeepEqual(sampleCases(families.size, SEED + 1), sample);
});
