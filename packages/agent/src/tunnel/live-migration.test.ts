import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { LiveMigrationController } from "./live-migration.ts";

function rig() {
  const clock = new ManualClock();
  const logger = recordingLogger();
  const calls: string[] = [];
  const state = { failures: 0 };
  const controller = new LiveMigrationController({
    clock,
    random: () => 0.5,
    logger,
    async takeOver(address, { name, namespace }) {
      calls.push(`${address} ${namespace} ${name}`);
      if (state.failures-- > 0) throw new Error("forbidden");
      return true;
    },
  });
  const arrive = (orchestrator: string, ...addresses: readonly string[]): void =>
    controller.onDataplane({
      msg: "LiveMigrationArrival",
      id: { orchestrator, workload: "vms/launcher", endpoint: "eth0" },
      addresses,
    });
  return { controller, arrive, calls, clock, logger, state };
}

test("transfers each address of a migrated VM to its local pod and ignores other messages", async () => {
  const { controller, arrive, calls, clock, logger } = rig();
  controller.onDataplane({ msg: "DataplaneInSync" });
  arrive("openstack", "10.0.0.9");
  arrive("k8s", "10.0.0.2", "fd00::2");
  await clock.advance(0);
  await clock.advance(100_000);
  assert.deepEqual(calls, ["10.0.0.2 vms launcher", "fd00::2 vms launcher"]);
  assert.deepEqual(
    logger.records.map(({ level }) => level),
    ["info", "info"],
  );
});

test("gives up an address transfer after five attempts and logs it", async () => {
  const { arrive, calls, clock, logger, state } = rig();
  state.failures = 100;
  arrive("k8s", "10.0.0.2");
  await clock.advance(0);
  for (let i = 0; i < 200; i++) await clock.advance(1000);
  assert.equal(calls.length, 5);
  assert.equal(logger.records.length, 5);
  assert.match(logger.records.at(-1)?.message ?? "", /giving up/);
  assert.equal(clock.pending, 0);
});

test("continues with the next address after a successful retry, and stops retrying on stop()", async () => {
  const { controller, arrive, calls, clock, state } = rig();
  state.failures = 2;
  arrive("k8s", "10.0.0.2", "fd00::2");
  await clock.advance(0);
  for (let i = 0; i < 60; i++) await clock.advance(1000);
  assert.equal(calls.length, 4);
  state.failures = 100;
  arrive("k8s", "10.0.0.3");
  await clock.advance(0);
  controller.stop();
  for (let i = 0; i < 60; i++) await clock.advance(1000);
  assert.equal(calls.length, 5);
  assert.equal(clock.pending, 0);
});
