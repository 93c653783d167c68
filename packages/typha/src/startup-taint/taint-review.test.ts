import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import type { V1DaemonSet } from "@kubernetes/client-node";
import { TaintReviewer, type TaintReviewOptions } from "./taint-review.ts";

const KEY = "startup-taint.cluster-autoscaler.kubernetes.io/bulrush";
const KARPENTER_KEY = "readiness.k8s.io/bulrush";
const added = (key: string): object => ({ key, value: "added-by-typha", effect: "NoSchedule" });
const daemonSet = (spec: object) => ({ spec: { template: { spec } } }) as V1DaemonSet;
const EVERYWHERE = daemonSet({ tolerations: [{ operator: "Exists" }] });

function reviewer(options: Partial<TaintReviewOptions> = {}) {
  const readDaemonSet = () => Promise.resolve(EVERYWHERE);
  return new TaintReviewer({ logger: silentLogger, isNeeded: () => true, readDaemonSet, ...options });
}

async function patchOf(labels?: object, keys?: string[], webhook = reviewer()): Promise<unknown> {
  const taints = keys?.map((key) => ({ key, effect: "NoSchedule" }));
  const request = { kind: { kind: "Node" }, object: { metadata: { name: "n1", labels }, spec: { taints } } };
  const { allowed, patch } = await webhook.review(Buffer.from(JSON.stringify({ request })));
  assert.equal(allowed, true);
  return patch && JSON.parse(atob(patch));
}

test("adds the taint after a Node's own, with Karpenter's prefix on Karpenter's Nodes", async () => {
  const first = (key: string): object[] => [{ op: "add", path: "/spec/taints", value: [added(key)] }];
  const next = (key: string): object[] => [{ op: "add", path: "/spec/taints/-", value: added(key) }];
  assert.deepEqual(await patchOf(), first(KEY));
  assert.deepEqual(await patchOf({}, [`${KEY}2`]), next(KEY));
  assert.deepEqual(await patchOf({ "karpenter.sh/nodepool": "a" }), first(KARPENTER_KEY));
  assert.deepEqual(await patchOf({}, ["karpenter.sh/unregistered"]), next(KARPENTER_KEY));
});

test("adds no taint where none is needed, or to a Node that registers with one", async () => {
  assert.equal(await patchOf({}, [], reviewer({ isNeeded: () => false })), undefined);
  for (const key of [KEY, KARPENTER_KEY]) assert.equal(await patchOf({}, [key]), undefined);
});

test("adds no taint to a Node that gets no agent", async () => {
  const inPool = reviewer({ readDaemonSet: () => Promise.resolve(daemonSet({ nodeSelector: { pool: "a" } })) });
  assert.notEqual(await patchOf({ pool: "a" }, ["node.kubernetes.io/not-ready"], inPool), undefined);
  assert.equal(await patchOf({ pool: "b" }, [], inPool), undefined);
  assert.equal(await patchOf({ pool: "a" }, ["gpu"], inPool), undefined);
  assert.equal(await patchOf({}, [], reviewer({ readDaemonSet: () => Promise.resolve(undefined) })), undefined);
  assert.equal(await patchOf({ type: "kwok" }), undefined);
  assert.equal(await patchOf({}, ["virtual-kubelet.io/provider"]), undefined);
});

test("goes by the last DaemonSet that it read while the API server is overloaded", async () => {
  let read = (): Promise<V1DaemonSet> => Promise.reject(new Error("429"));
  const overloaded = read;
  const webhook = reviewer({ readDaemonSet: () => read() });
  assert.equal(await patchOf({}, [], webhook), undefined);
  read = () => Promise.resolve(EVERYWHERE);
  assert.notEqual(await patchOf({}, [], webhook), undefined);
  read = overloaded;
  assert.notEqual(await patchOf({}, [], webhook), undefined);
});

test("fails the call for another kind", async () => {
  const request = { kind: { kind: "Pod" }, object: { metadata: {}, spec: {} } };
  await assert.rejects(reviewer().review(Buffer.from(JSON.stringify({ request }))), /Expected an/);
});
