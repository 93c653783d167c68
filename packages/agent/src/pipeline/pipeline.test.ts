import assert from "node:assert/strict";
import { test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { type AgentRig, agentRig, readyFlag } from "../testing/agent-rig.ts";

const OUTAGES: Record<string, (rig: AgentRig) => unknown> = {
  "the connection is lost": ({ source }) => source.onConnectionChange?.({ connected: false, detail: "" }),
  "Typha cannot follow pods": ({ source }) =>
    source.onConnectionChange?.({ connected: true, mayMissPods: true, detail: "" }),
  "the datastore is out of sync": ({ source }) => source.onStatusUpdated("resync"),
};

for (const [name, cause] of Object.entries(OUTAGES))
  test(`tells a silent dataplane that its input is stale when ${name}`, async (t) => {
    const rig = agentRig();
    t.after(() => rig.agent.stop());
    await rig.sync([readyFlag()]);
    assert.equal(rig.dataplane.isStale, false);

    await cause(rig);
    assert.equal(rig.dataplane.isStale, true);

    rig.report = { connected: true, detail: "" };
    await rig.source.onStatusUpdated("in-sync");
    rig.dataplane.status("in-sync", "");
    assert.equal(rig.dataplane.isStale, false);
  });

test("tells a silent dataplane of a recovery once the source has caught up", async (t) => {
  const rig = agentRig();
  t.after(() => rig.agent.stop());
  await rig.sync([readyFlag()]);
  rig.report = { connected: false, detail: "" };
  rig.report = { connected: true, detail: "" };
  assert.equal(rig.dataplane.isStale, true);
  await rig.source.onSequence?.(2);
  await waitFor(() => !rig.dataplane.isStale);
});

test("is in sync with a Typha that cannot follow pods, but not without a connection", async (t) => {
  const rig = agentRig();
  t.after(() => rig.agent.stop());
  await rig.sync([readyFlag()]);
  const inputsAfter = (report: AgentRig["report"]) => {
    rig.report = report;
    rig.dataplane.status("in-sync", "");
    return [rig.dataplane.isInSync, rig.dataplane.isStale];
  };
  assert.deepEqual(inputsAfter({ connected: false, detail: "" }), [false, true]);
  assert.deepEqual(inputsAfter({ connected: true, mayMissPods: true, detail: "" }), [true, true]);
});
