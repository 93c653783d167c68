import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import type { V1DaemonSet, V1PodSpec, V1Taint } from "@kubernetes/client-node";
import type { TaintCluster } from "./taint-cluster.ts";
import { TaintSweeper } from "./taint-sweeper.ts";

const KEY = "startup-taint.cluster-autoscaler.kubernetes.io/bulrush";
const ADDED = { key: KEY, value: "added-by-typha", effect: "NoSchedule" };
const GPU = { key: "gpu", effect: "NoSchedule" };
const NOT_READY = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };
const POD = { containers: [], nodeSelector: { pool: "a" }, tolerations: [{ key: KEY, operator: "Exists" }] };

/** Sweeps a cluster with the tainted Nodes "broken", which cannot be read, and "n1". */
function start(t: TestContext) {
  const clock = new ManualClock();
  const state = {
    isNeeded: true,
    pod: POD as V1PodSpec | undefined,
    hasPod: true,
    labels: { pool: "a" },
    taints: [ADDED] as V1Taint[],
    tainted: ["broken", "n1"],
  };
  let requests = 0;
  const answer = <T>(value: T): Promise<T> => {
    requests++;
    return Promise.resolve(value);
  };
  const cluster: TaintCluster = {
    daemonSet: () => answer(state.pod && ({ spec: { template: { spec: state.pod } } } as V1DaemonSet)),
    node: (name) =>
      name === "broken"
        ? Promise.reject(new Error("500"))
        : answer({ metadata: { name, labels: state.labels }, spec: { taints: state.taints } }),
    hasPod: () => answer(state.hasPod),
    free(name) {
      state.tainted = state.tainted.filter((each) => each !== name);
      return answer(true);
    },
  };
  const sources = { isNeeded: () => state.isNeeded, taintedNodes: () => state.tainted };
  void new TaintSweeper({ clock, logger: silentLogger, cluster, daemonSet: "agent", ...sources }).run(t.signal);

  async function isFreedAfter(seconds: number, change: Partial<typeof state> = {}): Promise<boolean> {
    Object.assign(state, change);
    for (let elapsed = 0; elapsed < seconds; elapsed++) await clock.advance(1000);
    return !state.tainted.includes("n1");
  }
  return { isFreedAfter, requests: () => requests };
}

for (const [condition, change, isFreed] of [
  ["its agent has a pod", {}, false],
  ["its agent's pod predates a taint that it does not tolerate", { taints: [ADDED, GPU] }, false],
  ["its agent's pod waits for it to become ready", { taints: [ADDED, NOT_READY], hasPod: false }, false],
  [
    "the operator set the taint",
    { taints: [{ key: KEY, effect: "NoSchedule" }], pod: undefined, isNeeded: false },
    false,
  ],
  ["its labels no longer match", { labels: { pool: "b" } }, true],
  ["the DaemonSet selects other nodes", { pod: { ...POD, nodeSelector: { pool: "b" } } }, true],
  ["a taint keeps the agent's pod away", { taints: [ADDED, NOT_READY, GPU], hasPod: false }, true],
  ["the last policy is deleted, or the taint is turned off", { isNeeded: false }, true],
] as [string, object, boolean][])
  test(`a Node ${isFreed ? "is freed" : "keeps the taint"} if ${condition}`, async (t) => {
    const { isFreedAfter } = start(t);
    assert.equal(await isFreedAfter(isFreed ? 15 : 600, change), isFreed);
  });

test("a Node is freed once the DaemonSet has been missing for a minute without interruption", async (t) => {
  const { isFreedAfter } = start(t);
  assert.equal(await isFreedAfter(50, { pod: undefined }), false);
  assert.equal(await isFreedAfter(15, { pod: POD }), false);
  assert.equal(await isFreedAfter(55, { pod: undefined }), false);
  assert.equal(await isFreedAfter(25), true);
});

test("a covered Node is freed once it has had no agent pod for five minutes without interruption", async (t) => {
  const { isFreedAfter } = start(t);
  assert.equal(await isFreedAfter(280, { hasPod: false }), false);
  assert.equal(await isFreedAfter(15, { hasPod: true }), false);
  assert.equal(await isFreedAfter(295, { hasPod: false }), false);
  assert.equal(await isFreedAfter(25), true);
});

test("makes no request while no Node is tainted", async (t) => {
  const { isFreedAfter, requests } = start(t);
  await isFreedAfter(10, { tainted: [] });
  const before = requests();
  await isFreedAfter(60);
  assert.equal(requests(), before);
});
