import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import { Choices, IS_LONG, tempDirectory } from "@bulrush/testkit";
import { writeManifest } from "../lab/write-manifest.ts";
import { explainRandomFlow, createEvaluator } from "./explain-flows.ts";
import { guardResources } from "./guard.ts";
import { FlowPicker } from "./random-flows.ts";
import { hostResources, RandomCluster } from "./random-cluster.ts";

const SEEDS = 60;

test("RandomCluster generates manifests that load and convert without problems", async () => {
  const directory = tempDirectory();
  for (let seed = 1; seed <= (IS_LONG ? SEEDS : 10); seed++) {
    const choices = new Choices(seededRandom(seed));
    const cluster = new RandomCluster(choices);
    for (let step = 0; step < 3; step++) {
      cluster.change();
      writeManifest(join(directory, "world.json"), [
        ...hostResources(),
        ...guardResources(choices),
        ...cluster.resources(),
      ]);
      const { problems, resources } = await loadManifests(directory);
      assert.deepEqual(problems, [], `seed ${seed}, step ${step}`);
      const converted = convertResources(resources.map(({ resource }) => resource));
      assert.deepEqual(converted.problems, [], `seed ${seed}, step ${step}`);
    }
  }
});

test("RandomCluster is deterministic for a given seed", () => {
  const generate = (seed: number): unknown => {
    const cluster = new RandomCluster(new Choices(seededRandom(seed)));
    cluster.change();
    return cluster.resources();
  };
  assert.deepEqual(generate(5), generate(5));
  assert.notDeepEqual(generate(5), generate(6));
});

test("random flows cover both verdicts, every policy kind, profiles and end-of-tier denies", () => {
  const decidedBy = new Map<string, number>();
  const verdicts = new Map<string, number>();
  const count = (map: Map<string, number>, key: string): void => void map.set(key, (map.get(key) ?? 0) + 1);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const choices = new Choices(seededRandom(seed));
    const cluster = new RandomCluster(choices);
    const evaluator = createEvaluator(convertResources(cluster.resources()).updates);
    for (const flow of new FlowPicker().pick(choices, cluster.pods, 100)) {
      const { verdict, egress, ingress } = explainRandomFlow(evaluator, flow);
      count(verdicts, verdict);
      for (const side of [egress, ingress])
        if (side !== undefined) {
          const [kind = ""] = side.policy.split("/");
          count(decidedBy, `${kind} ${side.rule === null ? "end" : "rule"} ${side.verdict}`);
        }
    }
  }
  const total = (verdicts.get("allow") ?? 0) + (verdicts.get("deny") ?? 0);
  for (const verdict of ["allow", "deny"])
    assert.ok((verdicts.get(verdict) ?? 0) > total / 5, `${verdict}: ${verdicts.get(verdict)} of ${total}`);
  for (const kind of ["NetworkPolicy", "GlobalNetworkPolicy", "KubernetesClusterNetworkPolicy"])
    for (const verdict of ["allow", "deny"])
      assert.ok(
        (decidedBy.get(`${kind} rule ${verdict}`) ?? 0) > 20,
        `${kind} ${verdict}: ${JSON.stringify([...decidedBy])}`,
      );
  for (const key of ["KubernetesNetworkPolicy rule allow", "profile rule allow", " end deny"])
    assert.ok((decidedBy.get(key) ?? 0) > 20, `${key}: ${JSON.stringify([...decidedBy])}`);
});
