import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { RateLimitedLog } from "./rate-limited-log.ts";

test("RateLimitedLog.warn() logs a message 30 times per minute and reports the suppressed count", async () => {
  const clock = new ManualClock();
  const logger = recordingLogger();
  const log = new RateLimitedLog(clock, logger);
  for (let i = 0; i < 100; i++) log.warn("TLS handshake failed", { peer: `p${i}` });
  log.warn("Client rejected", { peer: "other" });
  assert.equal(logger.records.length, 31);
  await clock.advance(60_000);
  log.warn("TLS handshake failed", { peer: "again" });
  assert.deepEqual(logger.records.at(-1)?.fields, { peer: "again", suppressedLines: 70 });
});
