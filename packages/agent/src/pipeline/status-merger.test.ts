import assert from "node:assert/strict";
import { test } from "node:test";
import { type DataplaneStatus, type FromDataplane, NOT_ASSESSED } from "@bulrush/dataplane";
import { StatusMerger } from "./status-merger.ts";

function status(ready: boolean, applies: number): DataplaneStatus {
  const counters = { applies, drift: {}, dnsReplies: {}, drops: {} };
  return { phase: ready ? "in-sync" : "starting", ready, protection: NOT_ASSESSED, counters } as DataplaneStatus;
}

const isUp = (id: string): FromDataplane => ({ msg: "HostEndpointStatusUpdate", id, status: "up" });
const IN_SYNC: FromDataplane = { msg: "DataplaneInSync" };

test("a new instance inherits readiness and continues the counters", () => {
  const seen: [boolean, number][] = [];
  const merger = new StatusMerger(
    { onStatus: ({ ready, counters }) => seen.push([ready, counters.applies]) },
    (problems) => problems,
  );
  merger.onStatus(status(false, 0));
  merger.onStatus(status(true, 5));
  merger.onInstanceReplaced();
  merger.onStatus(status(false, 1));
  assert.deepEqual(seen, [
    [false, 0],
    [true, 5],
    [true, 6],
  ]);
});

test("removes the endpoints that a new instance does not report, and is in sync only once", () => {
  const messages: FromDataplane[] = [];
  const merger = new StatusMerger({ onMessage: (message) => messages.push(message) }, (problems) => problems);
  for (const message of [isUp("kept"), isUp("deleted"), IN_SYNC]) merger.onMessage(message);
  merger.onInstanceReplaced();
  for (const message of [isUp("kept"), IN_SYNC]) merger.onMessage(message);
  assert.deepEqual(messages.slice(3), [isUp("kept"), { msg: "HostEndpointStatusRemove", id: "deleted" }]);
  assert.equal(merger.endpointStatus("host/deleted"), undefined);
});
