import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { ExpectedPods } from "./expected-pods.ts";

class Rig {
  readonly clock = new ManualClock();
  position = 10n;
  searches = 0;
  readonly pods = new ExpectedPods({
    clock: this.clock,
    position: () => this.position,
    canSearch: () => true,
    search: () => this.searches++,
  });
}

test("ExpectedPods starts no search for a wait that has ended, or a write that the stream has passed", async () => {
  const rig = new Rig();
  rig.pods.add();
  rig.pods.add(11n);
  const endWait = rig.pods.add(12n);
  await rig.clock.advance(2999);
  endWait();
  rig.position = 11n;
  await rig.clock.advance(60_000);
  assert.equal(rig.searches, 0);
});

test("ExpectedPods searches three times and then every 8 s, however many pods are overdue", async () => {
  const rig = new Rig();
  for (let second = 0; second < 85; second++) {
    rig.pods.add(BigInt(11 + second));
    await rig.clock.advance(1000);
  }
  assert.equal(rig.searches, 3 + 10);
  await rig.clock.advance(120_000);
  assert.equal(rig.clock.pending, 0);
});
