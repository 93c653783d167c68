import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "@bulrush/convert";
import { recordingLogger } from "@bulrush/testkit";
import { problemLog } from "./problem-log.ts";

test("problemLog() says each problem once, by its severity, and once when it is mended", () => {
  const logger = recordingLogger();
  const log = problemLog(logger);
  const bad: Problem = { severity: "error", message: "Bad" };
  const odd: Problem = { severity: "warning", message: "Odd" };
  log([bad]);
  log([bad, odd]);
  log([odd]);
  log([]);
  assert.deepEqual(
    logger.records.map(({ level, message, fields }) => `${level}: ${message}: ${String(fields["problem"])}`),
    [
      "error: Manifest problem: Bad",
      "warn: Manifest problem: Odd",
      "info: Manifest problem is mended: Bad",
      "info: Manifest problem is mended: Odd",
    ],
  );
});
