import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import { reviewTaint, type TaintReviewOptions } from "./taint-review.ts";

const KEY = "startup-taint.cluster-autoscaler.kubernetes.io/bulrush";
const KARPENTER_KEY = "readiness.k8s.io/bulrush";
const added = (key: string): object => ({ key, value: "added-by-typha", effect: "NoSchedule" });

const CLUSTER: TaintReviewOptions["cluster"] = {
  isTurnedOn: () => Promise.resolve(true),
  free: () => assert.fail("No Node should be freed"),
};

function review(request: object, options: Partial<TaintReviewOptions> = {}) {
  const defaults = { logger: silentLogger, cluster: CLUSTER, hasPolicy: () => true, taintedNodes: () => ["n1"] };
  return reviewTaint(Buffer.from(JSON.stringify({ request })), { ...defaults, ...options });
}

async function patchOf(labels?: object, keys?: string[], options?: Partial<TaintReviewOptions>): Promise<unknown> {
  const object = { metadata: { name: "n1", labels }, spec: { taints: keys?.map((key) => ({ key })) } };
  const { allowed, patch } = await review({ kind: { kind: "Node" }, object }, options);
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

test("adds no taint without a policy, once it is turned off, or to a Node that registers with one", async () => {
  assert.equal(await patchOf({}, [], { hasPolicy: () => false }), undefined);
  const cluster = { ...CLUSTER, isTurnedOn: () => Promise.resolve(false) };
  assert.equal(await patchOf({}, [], { cluster }), undefined);
  for (const key of [KEY, KARPENTER_KEY]) assert.equal(await patchOf({}, [key]), undefined);
});

test("adds the taint if the API server does not say whether it is turned off", async () => {
  const cluster = { ...CLUSTER, isTurnedOn: () => Promise.reject(new Error("429")) };
  assert.notEqual(await patchOf({}, [], { cluster }), undefined);
});

test("frees every Node before it admits the write that turns the taint off, and warns of a failure", async () => {
  const tainted = Array.from({ length: 50 }, (_, i) => `n${i}`);
  const freed: string[] = [];
  function free(node: string): Promise<boolean> {
    if (node === "n0") return Promise.reject(new Error("Patch Node n0: 500"));
    if (node === "n49") tainted.push("late");
    freed.push(node);
    return Promise.resolve(true);
  }
  const options = { cluster: { ...CLUSTER, free }, taintedNodes: () => tainted };
  const { allowed, warnings } = await review({ kind: { kind: "ServiceAccount" }, dryRun: false }, options);
  assert.equal(allowed, true);
  assert.deepEqual(freed, tainted.slice(1));
  assert.match(warnings.join("\n"), /keep Bulrush's startup taint.*\nPatch Node n0: 500/);
});

test("frees no Node in a dry run, and fails the call for another kind", async () => {
  assert.deepEqual(await review({ kind: { kind: "ServiceAccount" }, dryRun: true }), { allowed: true, warnings: [] });
  await assert.rejects(review({ kind: { kind: "Pod" }, object: { metadata: {}, spec: {} } }), /Expected an/);
});
