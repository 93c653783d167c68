import assert from "node:assert/strict";
import { test } from "node:test";
import type { Ping } from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import { AckTracker } from "./ack-tracker.ts";
import { DedupeBuffer } from "./dedupe-buffer.ts";
import { StateTracker } from "./state-tracker.ts";

test("announces a ping only if it changes whether the server may miss pods", () => {
  const announced: boolean[] = [];
  const tracker = new StateTracker(
    { clock: new ManualClock(), onStateChange: (state) => void announced.push(state.mayMissPods === true) },
    { buffer: new DedupeBuffer(), acks: new AckTracker(), sequence: undefined, position: new Map() },
  );
  for (const ping of [{}, { mayMissPods: true }, { mayMissPods: true }, {}, {}]) tracker.recordPing(ping as Ping);
  assert.deepEqual(announced, [true, false]);
});
