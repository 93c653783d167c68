import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { ManualClock, recordingLogger, type RecordingLogger } from "@bulrush/testkit";
import { createShutdown, type Shutdown } from "./shutdown.ts";

function setup(): { shutdown: Shutdown; signals: EventEmitter; clock: ManualClock; logger: RecordingLogger } {
  const signals = new EventEmitter();
  const clock = new ManualClock();
  const logger = recordingLogger();
  return { shutdown: createShutdown({ logger, clock, timeoutMs: 5000, signals }), signals, clock, logger };
}

test("runs the steps in reverse order on SIGTERM and resolves with exit code 0", async () => {
  const { shutdown, signals } = setup();
  const order: string[] = [];
  shutdown.onStop("first", () => void order.push("first"));
  shutdown.onStop("second", async () => {
    order.push("second starts");
    await new Promise((resolve) => setImmediate(resolve));
    order.push("second ends");
  });
  signals.emit("SIGTERM");
  assert.equal(shutdown.signal.aborted, true);
  assert.equal(await shutdown.done, 0);
  assert.deepEqual(order, ["second starts", "second ends", "first"]);
  assert.deepEqual([signals.listenerCount("SIGTERM"), signals.listenerCount("SIGINT")], [0, 0]);
});

test("uses the exit code of the first request() and ignores later requests", async () => {
  const { shutdown, signals } = setup();
  shutdown.request({ reason: "config changed", exitCode: 129 });
  shutdown.request({ reason: "other", exitCode: 1 });
  signals.emit("SIGTERM");
  assert.equal(await shutdown.done, 129);
});

test("logs a failed step and runs the next step", async () => {
  const { shutdown, logger } = setup();
  let ran = false;
  shutdown.onStop("good", () => {
    ran = true;
  });
  shutdown.onStop("bad", () => Promise.reject(new Error("no")));
  shutdown.request({ reason: "test", exitCode: 3 });
  assert.equal(await shutdown.done, 3);
  assert.equal(ran, true);
  assert.deepEqual(logger.records.find((record) => record.level === "error")?.fields["part"], "bad");
});

test("abandons a hung step at the timeout", async () => {
  const { shutdown, clock } = setup();
  shutdown.onStop("hangs", () => new Promise(() => {}));
  shutdown.request({ reason: "test", exitCode: 0 });
  await clock.advance(5000);
  assert.equal(await shutdown.done, 0);
});

test("abandons a hung step on a second SIGINT, but not on a second SIGTERM", async () => {
  const { shutdown, signals, clock } = setup();
  shutdown.onStop("hangs", () => new Promise(() => {}));
  let ended = false;
  void shutdown.done.then(() => {
    ended = true;
  });
  signals.emit("SIGTERM");
  signals.emit("SIGTERM");
  signals.emit("SIGINT");
  await clock.advance(1);
  assert.equal(ended, false);
  signals.emit("SIGINT");
  await clock.advance(1);
  assert.equal(ended, true);
});
