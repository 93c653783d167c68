import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import type { Cell } from "../../harness/lab/cells.ts";
import { FlowEvaluator } from "../../harness/lab/verdicts.ts";
import { cellsOf, loadOracleCases } from "../../harness/oracles/network-policy-cases.ts";
import { OracleFixture } from "../../harness/oracles/network-policy-fixture.ts";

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

/**
 * Each step is checked on three calculation graphs: updated incrementally, updated incrementally in reverse order, and
 * built from scratch.
 */
for (const [number, { description, steps }] of loadOracleCases().entries()) {
  test(`oracle case ${number}: ${description}`, () => {
    const fixture = new OracleFixture();
    const incremental = new FlowEvaluator();
    const reversed = new FlowEvaluator();
    for (const [i, step] of steps.entries()) {
      for (const action of step.actions) fixture.apply(action);
      const { updates, problems } = convertResources(fixture.resources());
      assert.deepEqual(problems, []);
      incremental.update(updates);
      reversed.update(updates.toReversed());
      const fresh = new FlowEvaluator();
      fresh.update(updates);
      const cells = cellsOf(step);
      assert.ok(cells.length > 0);
      assert.deepEqual(findMismatches(incremental, cells), [], `step ${i}, incremental`);
      assert.deepEqual(findMismatches(reversed, cells), [], `step ${i}, reverse order`);
      assert.deepEqual(findMismatches(fresh, cells), [], `step ${i}, from scratch`);
    }
  });
}

test("the oracle has 230 cases, with both verdicts and every protocol", () => {
  const cases = loadOracleCases();
  assert.equal(cases.length, 230);
  const cells = cases.flatMap(({ steps }) => steps.flatMap(cellsOf));
  for (const protocol of ["TCP", "UDP", "SCTP"])
    for (const connects of [true, false])
      assert.ok(cells.some((cell) => cell.protocol === protocol && cell.connects === connects));
});
