import assert from "node:assert/strict";
import { test } from "node:test";
import type { FleetState } from "@bulrush/proto/admin";
import { ManualClock } from "@bulrush/testkit";
import { followNodes } from "./pause-nodes.ts";

function fleetOf(agents: Record<string, "paused" | "enforcing" | "starting">): FleetState {
  const clients = Object.entries(agents).map(([hostname, state]) => ({
    hostname,
    syncer: "felix",
    info: "bulrush-agent",
    appliedSequence: state === "starting" ? null : 1,
    nodeReport: { notices: { listed: state === "paused" ? [{ kind: "EnforcementPaused" }] : [] } },
  }));
  return { replicas: [{ value: { clients } }] } as unknown as FleetState;
}

/** The pod of node "d" cannot be reached. */
async function follow(isPaused: boolean, fleet: FleetState | undefined) {
  const clock = new ManualClock();
  const switched: string[] = [];
  function switchNode(node: string): Promise<void> {
    switched.push(node);
    return node === "d" ? Promise.reject(new Error("no pod")) : Promise.resolve();
  }
  const access = { clock, readFleet: () => Promise.resolve(fleet), switchNode, onPending() {} };
  const following = followNodes(["a", "b", "c", "d"], isPaused, access);
  for (let step = 0; step < 40; step++) await clock.advance(500);
  return { failures: [...(await following)], switched };
}

test("uses the pod of each node that Typha does not show to have followed, and names those that fail", async () => {
  const fleet = fleetOf({ a: "paused", b: "enforcing", c: "starting" });
  const failures = [["d", "no pod"]];
  assert.deepEqual(await follow(true, fleet), { failures, switched: ["b", "c", "d"] });
  assert.deepEqual(await follow(false, fleet), { failures, switched: ["a", "c", "d"] });
  assert.deepEqual(await follow(true, undefined), { failures, switched: ["a", "b", "c", "d"] });
});
