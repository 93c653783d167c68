import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { WireguardKeys } from "./wireguard-keys.ts";

function rig() {
  const clock = new ManualClock();
  const logger = recordingLogger();
  const calls: string[] = [];
  const state = { fails: false, gate: undefined as Promise<void> | undefined };
  const keys = new WireguardKeys({
    clock,
    random: () => 0.5,
    logger,
    async publish(family, publicKey) {
      calls.push(`${family} ${publicKey}`);
      await state.gate;
      if (state.fails) throw new Error("forbidden");
      return true;
    },
  });
  const reportKey = (ip_version: 4 | 6, public_key: string): void =>
    keys.onDataplane({ msg: "WireguardStatusUpdate", ip_version, public_key });
  return { calls, clock, keys, logger, state, reportKey };
}

test("WireguardKeys publishes the keys that the dataplane reports and ignores other messages", async () => {
  const { calls, clock, keys, logger, reportKey } = rig();
  keys.onDataplane({ msg: "DataplaneInSync" });
  reportKey(4, "a");
  reportKey(6, "b");
  await clock.advance(0);
  await clock.advance(100_000);
  assert.deepEqual(calls, ["4 a", "6 b"]);
  assert.deepEqual(
    logger.records.map(({ level, message }) => [level, message]),
    [
      ["info", "Updated the Node's WireGuard public key"],
      ["info", "Updated the Node's WireGuard public key"],
    ],
  );
});

test("WireguardKeys logs failures and retries with backoff until the write succeeds", async () => {
  const { calls, clock, logger, state, reportKey } = rig();
  state.fails = true;
  reportKey(4, "a");
  await clock.advance(0);
  for (let i = 0; i < 600; i++) await clock.advance(1000);
  const attempts = calls.length;
  assert.ok(attempts >= 8 && attempts <= 25, String(attempts));
  assert.ok(logger.records.every(({ level }) => level === "warn"));
  state.fails = false;
  for (let i = 0; i < 200; i++) await clock.advance(1000);
  assert.equal(calls.length, attempts + 1);
});

test("WireguardKeys serializes writes and skips superseded keys", async () => {
  const { calls, clock, state, reportKey } = rig();
  const { promise, resolve } = Promise.withResolvers<void>();
  state.gate = promise;
  reportKey(4, "a");
  await clock.advance(0);
  reportKey(4, "b");
  reportKey(4, "");
  await clock.advance(1000);
  assert.deepEqual(calls, ["4 a"]);
  resolve();
  for (let i = 0; i < 5; i++) await clock.advance(1000);
  assert.deepEqual(calls, ["4 a", "4 "]);
});

test("WireguardKeys does nothing once it is stopped", async () => {
  const { calls, clock, keys, state, reportKey } = rig();
  state.fails = true;
  reportKey(4, "a");
  await clock.advance(0);
  keys.stop();
  reportKey(4, "b");
  for (let i = 0; i < 100; i++) await clock.advance(1000);
  assert.deepEqual(calls, ["4 a"]);
});
