import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { waitForValidSettings } from "./wait-for-settings.ts";

test("waitForValidSettings() retries every second and logs a repeated error once", async () => {
  const clock = new ManualClock();
  const logger = recordingLogger();
  const attempts: string[] = [];
  const problems = [["a is bad", "b is bad"], ["a is bad", "b is bad"], ["b is bad"], [], []];
  let createCalls = 0;
  const result = waitForValidSettings({
    clock,
    logger,
    signal: new AbortController().signal,
    read: () => ({ problems: problems.shift() ?? [] }),
    create() {
      if (++createCalls === 1) throw new Error("no log file");
      return "created";
    },
    onAttempt: (_, text) => attempts.push(text),
  });
  await clock.advance(3999);
  assert.deepEqual(attempts, ["a is bad; b is bad", "a is bad; b is bad", "b is bad", "no log file"]);
  await clock.advance(1);
  assert.deepEqual(await result, { settings: { problems: [] }, resources: "created" });
  assert.equal(attempts.at(-1), "");
  assert.deepEqual(
    logger.records.map(({ fields }) => fields["problems"]),
    [["a is bad", "b is bad"], ["b is bad"], ["no log file"]],
  );
});

test("waitForValidSettings() returns undefined when aborted", async () => {
  const controller = new AbortController();
  const options = {
    clock: new ManualClock(),
    logger: recordingLogger(),
    signal: controller.signal,
    onAttempt: () => {},
  };
  const result = waitForValidSettings({ ...options, read: () => ({ problems: ["bad"] }), create: () => 1 });
  controller.abort(new Error("stopped"));
  assert.equal(await result, undefined);
});
