import assert from "node:assert/strict";
import { test } from "node:test";
import type { V1Node, V1NodeSelectorTerm, V1Pod, V1PodSpec } from "@kubernetes/client-node";
import { Placement } from "./placement.ts";

const NOT_READY = "node.kubernetes.io/not-ready";
const NODES: readonly V1Node[] = [
  { metadata: { name: "a1", labels: { zone: "a", cores: "4" } } },
  { metadata: { name: "a2", labels: { zone: "a", cores: "16" } } },
  { metadata: { name: "b", labels: { zone: "b" } }, spec: { taints: [{ key: "spot", effect: "PreferNoSchedule" }] } },
  { metadata: { name: "cordoned" }, spec: { unschedulable: true } },
  { metadata: { name: "gpu" }, spec: { taints: [{ key: "pool", value: "gpu", effect: "NoSchedule" }] } },
  { metadata: { name: "broken" }, spec: { taints: [{ key: NOT_READY, effect: "NoSchedule" }] } },
];

function pod(spec: Partial<V1PodSpec>, metadata: object = {}): V1Pod {
  return { metadata: { labels: { app: "typha" }, ...metadata }, spec: { containers: [], ...spec } };
}

function requiring(...nodeSelectorTerms: V1NodeSelectorTerm[]): V1Pod {
  return pod({ affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } } });
}

function term(key: string, operator: string, ...values: string[]): V1NodeSelectorTerm {
  return { matchExpressions: [{ key, operator, values }] };
}

function repelling(app: string): V1Pod {
  const terms = [{ topologyKey: "zone", labelSelector: { matchLabels: { app } } }];
  return pod({ affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } } });
}

const BOOTSTRAP = { tolerations: [{ key: NOT_READY, operator: "Exists" }] };
const DELETED = { deletionTimestamp: new Date(1) };
const CASES: readonly (readonly [string, readonly V1Pod[], number])[] = [
  ["no constraints", [pod({})], 3],
  ["a node selector", [pod({ nodeSelector: { zone: "a" } })], 2],
  ["a newer pod's selector", [pod({}), pod({ nodeSelector: { zone: "b" } }, { creationTimestamp: new Date(1) })], 1],
  ["a toleration", [pod({ tolerations: [{ key: "pool", value: "gpu" }] })], 4],
  ["a toleration of another value", [pod({ tolerations: [{ key: "pool", value: "gpu2" }] })], 3],
  ["a toleration of another effect", [pod({ tolerations: [{ operator: "Exists", effect: "NoExecute" }] })], 3],
  ["a toleration of everything", [pod({ tolerations: [{ operator: "Exists" }] })], 6],
  ["alternative terms", [requiring(term("zone", "In", "b"), term("cores", "Gt", "8"), {})], 2],
  ["NotIn", [requiring(term("cores", "NotIn", "4"))], 2],
  ["DoesNotExist", [requiring(term("cores", "DoesNotExist"))], 1],
  ["a node name", [requiring({ matchFields: [{ key: "metadata.name", operator: "In", values: ["a1"] }] })], 1],
  ["one replica per zone", [repelling("typha")], 2],
  ["anti-affinity to an absent app", [repelling("other")], 3],
  ["a replica on a cordoned node", [pod({ nodeName: "cordoned" })], 4],
  ["a replica that was evicted from it", [pod({ nodeName: "cordoned" }, DELETED)], 3],
  ["a replica that failed on it", [{ spec: { containers: [], nodeName: "cordoned" }, status: { phase: "Failed" } }], 3],
  ["a replica that a rollout replaces", [pod({ nodeName: "a1" }, DELETED)], 3],
  ["a node that awaits its network", [pod(BOOTSTRAP)], 4],
  ["a node that cannot delete its replica", [pod({ ...BOOTSTRAP, nodeName: "broken" }, DELETED)], 3],
];

for (const [description, pods, capacity] of CASES)
  test(`${capacity} replicas fit with ${description}`, () => {
    const placement = new Placement(pods);
    for (const node of NODES) placement.add(node);
    assert.equal(placement.capacity, capacity);
  });
