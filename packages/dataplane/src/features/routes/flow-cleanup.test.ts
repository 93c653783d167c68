import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runApply } from "../../testing/apply.ts";
import { FakeFlows } from "../../testing/fake-flows.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import { FlowCleanup } from "./flow-cleanup.ts";

const run = (cleanup: FlowCleanup, conntrack: FakeFlows) => runApply({ conntrack }, (context) => cleanup.run(context));

describe("FlowCleanup", () => {
  it("deletes the flows of each added address once", () => {
    const flows = new FakeFlows(new FakeRoutes());
    const cleanup = new FlowCleanup();
    cleanup.add(["10.65.0.2", "fd65::2"]);
    assert.equal(cleanup.isPending("10.65.0.2"), true);
    assert.deepEqual(run(cleanup, flows).failures, []);
    assert.equal(cleanup.isPending("10.65.0.2"), false);
    run(cleanup, flows);
    assert.deepEqual(flows.deleted, ["10.65.0.2", "fd65::2"]);
  });

  it("releases the address with a warning after four failed attempts", () => {
    const flows = new FakeFlows(new FakeRoutes());
    flows.failing = "10.65.0.2";
    const cleanup = new FlowCleanup();
    cleanup.add(["10.65.0.2"]);
    for (let attempt = 1; attempt <= 3; attempt++) {
      assert.deepEqual(run(cleanup, flows).failures, [
        { operation: "delete conntrack entries of 10.65.0.2", code: undefined, cause: "EBUSY" },
      ]);
      assert.equal(cleanup.isPending("10.65.0.2"), true);
    }
    assert.match(run(cleanup, flows).logs[0] ?? "", /Gave up/);
    assert.equal(cleanup.isPending("10.65.0.2"), false);
  });

  it("resets the attempt count when an address is added again", () => {
    const flows = new FakeFlows(new FakeRoutes());
    flows.failing = "10.65.0.2";
    const cleanup = new FlowCleanup();
    cleanup.add(["10.65.0.2"]);
    for (let attempt = 1; attempt <= 3; attempt++) run(cleanup, flows);
    cleanup.add(["10.65.0.2"]);
    run(cleanup, flows);
    assert.equal(cleanup.isPending("10.65.0.2"), true);
  });

  it("processes at most 256 addresses per run", () => {
    const flows = new FakeFlows(new FakeRoutes());
    const cleanup = new FlowCleanup();
    cleanup.add(Array.from({ length: 300 }, (_, i) => `10.65.${i >> 8}.${i & 255}`));
    run(cleanup, flows);
    assert.equal(cleanup.size, 44);
    run(cleanup, flows);
    assert.equal(cleanup.size, 0);
  });
});
