import assert from "node:assert/strict";
import { test } from "node:test";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import type { Update } from "@bulrush/model";
import { FlowEvaluator } from "../../harness/lab/verdicts.ts";
import {
  describeSemanticsFlow,
  loadSemanticsCases,
  type SemanticsCase,
} from "../../harness/oracles/semantics-cases.ts";

interface LoadedCase {
  readonly updates: readonly Update[];
  readonly problems: readonly unknown[];
}

async function load({ manifests }: SemanticsCase): Promise<LoadedCase> {
  const loaded = await Promise.all(manifests.map((path) => loadManifests(path)));
  const resources = loaded.flatMap((manifest) => manifest.resources);
  const { updates, problems } = convertResources(resources);
  return { updates, problems: [...loaded.flatMap((manifest) => manifest.problems), ...problems] };
}

/** Returns a message, with source line and reasons, for each flow whose verdict differs from its .flows file. */
function findMismatches(evaluator: FlowEvaluator, { flowFile, flows }: SemanticsCase): string[] {
  return flows.flatMap((flow) => {
    const { from, to, protocol, port, sourcePort, ipVersion } = flow;
    const explanation = evaluator.explain({
      source: { workload: from },
      destination: { workload: to },
      protocol,
      port,
      ...(sourcePort === undefined ? {} : { sourcePort }),
      ...(ipVersion === undefined ? {} : { ipVersion }),
    });
    if (explanation.verdict === flow.verdict) return [];
    const reasons = `egress: ${explanation.egress?.why}; ingress: ${explanation.ingress?.why}`;
    return [
      `${flowFile}:${flow.line}: ${describeSemanticsFlow(flow)}: expected ${flow.verdict}, got ${explanation.verdict} (${reasons})`,
    ];
  });
}

const cases = loadSemanticsCases();

for (const semantics of cases)
  test(`semantics case ${semantics.name}: ${semantics.title}`, async () => {
    const { updates, problems } = await load(semantics);
    if (semantics.reportsProblems) assert.notDeepEqual(problems, []);
    else assert.deepEqual(problems, []);
    const evaluator = new FlowEvaluator();
    evaluator.update(updates);
    assert.deepEqual(findMismatches(evaluator, semantics), []);
  });

test("all semantics cases pass when applied to one graph in forward and then reverse order", async () => {
  const evaluator = new FlowEvaluator();
  const mismatches: string[] = [];
  for (const semantics of [...cases, ...cases.toReversed()]) {
    evaluator.update((await load(semantics)).updates);
    mismatches.push(...findMismatches(evaluator, semantics));
  }
  assert.deepEqual(mismatches, []);
});
