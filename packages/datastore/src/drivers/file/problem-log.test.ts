import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "@bulrush/convert";
import { recordingLogger } from "@bulrush/testkit";
import { problemLog } from "./problem-log.ts";

test("problemLog() logs each problem once at its severity, and once when it is resolved", () => {
  const logger = recordingLogger();
  const log = problemLog(logger);
  const error: Problem = { severity: "error", message: "Bad" };
  const warning: Problem = { severity: "warning", message: "Odd" };
  log([error]);
  log([error, warning]);
  log([warning]);
  log([]);
  assert.deepEqual(
    logger.records.map(({ level, message, fields }) => `${level}: ${message}: ${String(fields["problem"])}`),
    [
      "error: Manifest problem: Bad",
      "warn: Manifest problem: Odd",
      "info: Manifest problem resolved: Bad",
      "info: Manifest problem resolved: Odd",
    ],
  );
});
