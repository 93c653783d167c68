import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import type { SignalSource } from "@bulrush/runtime";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { writeHeapProfileOnSignal } from "./heap-profile.ts";

interface Fixture {
  readonly signals: EventEmitter;
  readonly written: string[];
  readonly logger: ReturnType<typeof recordingLogger>;
  readonly stop: () => void;
}

function createFixture(path: string, fail?: Error): Fixture {
  const signals = new EventEmitter();
  const written: string[] = [];
  const logger = recordingLogger();
  const stop = writeHeapProfileOnSignal({
    path,
    clock: new ManualClock(new Date(2026, 10, 3, 4, 5, 6).getTime()),
    logger,
    signals: signals as unknown as SignalSource,
    write: (file) => {
      if (fail !== undefined) throw fail;
      written.push(file);
    },
  });
  return { signals, written, logger, stop };
}

test("writeHeapProfileOnSignal() writes a timestamped file on each SIGUSR1", () => {
  const { signals, written, stop } = createFixture("/tmp/a-<timestamp>-<timestamp>.heap");
  signals.emit("SIGUSR1");
  signals.emit("SIGUSR1");
  const name = "/tmp/a-2026-11-03-04:05:06-2026-11-03-04:05:06.heap";
  assert.deepEqual(written, [name, name]);
  stop();
  assert.equal(signals.listenerCount("SIGUSR1"), 0);
});

test("writeHeapProfileOnSignal() logs a warning if no path is set", () => {
  const { signals, written, logger } = createFixture("");
  signals.emit("SIGUSR1");
  assert.deepEqual(written, []);
  assert.match(logger.records[0]?.message ?? "", /DebugMemoryProfilePath/);
});

test("writeHeapProfileOnSignal() logs write failures and keeps handling the signal", () => {
  const { signals, logger } = createFixture("/no/such/directory/heap", new Error("ENOENT"));
  signals.emit("SIGUSR1");
  signals.emit("SIGUSR1");
  assert.deepEqual(
    logger.records.map(({ message }) => message),
    ["Cannot write a heap profile", "Cannot write a heap profile"],
  );
});
