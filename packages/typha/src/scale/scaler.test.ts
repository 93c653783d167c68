import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { silentLogger } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import type { ScaleTarget } from "./scale-target.ts";
import { type ReplicaDemand, Scaler } from "./scaler.ts";

/** Runs three scalers on one Deployment. `after` changes the demand, lets time pass, and returns the replica count. */
function start(t: TestContext, replicas: number) {
  const clock = new ManualClock();
  const cluster = { replicas, usable: 1000, writes: 0, counts: 0, isForbidden: false };
  let demand: ReplicaDemand = { nodes: 600, syncerTypes: 1, upper: 10_000, isCurrent: true };
  const target: ScaleTarget = {
    read: () =>
      cluster.isForbidden
        ? Promise.reject(new Error("403 Forbidden"))
        : Promise.resolve({ replicas: cluster.replicas, resourceVersion: String(cluster.writes), selector: "" }),
    place() {
      cluster.counts++;
      return Promise.resolve({ scheduled: Math.min(cluster.replicas, cluster.usable), capacity: cluster.usable });
    },
    write({ resourceVersion }, count) {
      if (resourceVersion !== String(cluster.writes)) return Promise.resolve(false);
      cluster.writes++;
      cluster.replicas = count;
      return Promise.resolve(true);
    },
  };
  const scalers = [1, 2, 3].map(() => new Scaler({ clock, logger: silentLogger, target, demand: () => demand }));
  for (const scaler of scalers) void scaler.run(t.signal);
  async function after(seconds: number, change: Partial<ReplicaDemand> = {}): Promise<number> {
    demand = { ...demand, ...change };
    for (let elapsed = 0; elapsed < seconds; elapsed += 5) await clock.advance(5000);
    return cluster.replicas;
  }
  return { cluster, scalers, after };
}

test("several replicas scale up in one write, and down by one replica every five minutes", async (t) => {
  const { cluster, after } = start(t, 1);
  assert.equal(await after(10), 5);
  assert.equal(cluster.writes, 1);
  assert.equal(await after(290, { nodes: 10 }), 5);
  assert.equal(await after(30), 4);
  assert.equal(await after(270), 4);
  assert.equal(await after(1000), 3);
});

for (const interruption of [{ nodes: 600 }, { isCurrent: false }, { syncerTypes: undefined }, { upper: 4 }])
  test(`the delay before scaling down restarts after ${Object.entries(interruption).join()}`, async (t) => {
    const { after } = start(t, 5);
    const small = { nodes: 10, isCurrent: true, syncerTypes: 1, upper: 10_000 };
    await after(200, small);
    await after(10, interruption);
    assert.equal(await after(200, small), 5);
  });

test("replicas that fit on no node are removed at once, except the last, and return with the nodes", async (t) => {
  const { cluster, after } = start(t, 5);
  cluster.usable = 0;
  assert.equal(await after(10), 1);
  cluster.usable = 3;
  assert.equal(await after(60), 3);
});

test("a settled Deployment causes no lists", async (t) => {
  const { cluster, after } = start(t, 5);
  await after(600);
  assert.equal(cluster.counts, 3);
});

test("a Deployment that an administrator scaled to zero stays there", async (t) => {
  assert.equal(await start(t, 0).after(60), 0);
});

test("a missing permission is reported until it is granted", async (t) => {
  const { cluster, scalers, after } = start(t, 5);
  cluster.isForbidden = true;
  assert.equal(await after(10, { nodes: 1000 }), 5);
  assert.equal(scalers[0]?.problem, "403 Forbidden");
  cluster.isForbidden = false;
  assert.equal(await after(10), 7);
  assert.equal(scalers[0]?.problem, undefined);
});
