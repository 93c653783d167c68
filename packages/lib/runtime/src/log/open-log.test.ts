import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { LoadedConfig } from "@bulrush/config";
import { recordingLogger, tempDirectory } from "@bulrush/testkit";
import { liveLog } from "./live-log.ts";
import { type LogSettings, openLog } from "./open-log.ts";
import { switchableLogger } from "./switchable-logger.ts";

const directory = tempDirectory();

function loaded(values: Partial<LogSettings>, isExplicit = false): LoadedConfig<LogSettings> {
  return {
    values: {
      LogFilePath: "",
      LogSeverityFile: "INFO",
      LogSeverityScreen: "",
      DebugDisableLogDropping: true,
      ...values,
    },
    origins: new Map(isExplicit ? [["LogFilePath", { source: "environment", text: "x" }]] : []),
    rejected: new Set(),
    warnings: [],
    errors: [],
  };
}

test("openLog() writes lines at or above the configured severity to the file", () => {
  const path = join(directory, "a.log");
  const log = openLog("p", loaded({ LogFilePath: path, LogSeverityFile: "WARNING" }), recordingLogger());
  log.info("Too little");
  log.warn("Enough");
  log.close();
  assert.match(readFileSync(path, "utf8"), /^\{"level":"warn".*"program":"p","msg":"Enough"\}\n$/);
});

test("openLog() logs a notice and continues when the default file cannot be opened", () => {
  const early = recordingLogger();
  openLog("p", loaded({ LogFilePath: join(directory, "missing", "a.log") }), early).close();
  assert.deepEqual(
    early.records.map(({ message }) => message),
    ["Cannot open the default log file; file logging is disabled"],
  );
});

test("openLog() throws when an explicitly configured file cannot be opened", () => {
  const path = join(directory, "missing", "a.log");
  assert.throws(() => openLog("p", loaded({ LogFilePath: path }, true), recordingLogger()), {
    code: "SERVICE_LOG_FILE",
  });
});

test("liveLog() applies new settings, preserves counters and keeps the previous log on failure", () => {
  const path = join(directory, "live.log");
  const first = loaded({ LogFilePath: path, LogSeverityFile: "ERROR" }, true);
  const logger = switchableLogger(recordingLogger());
  const child = logger.child({ part: "x" });
  const live = liveLog("p", logger, { log: openLog("p", first, logger), loaded: first });
  child.info("Too little");
  child.error("One");
  live.update(loaded({ LogFilePath: path, LogSeverityFile: "INFO" }, true));
  child.info("Enough");
  logger.error("Two");
  live.update(loaded({ LogFilePath: join(directory, "missing", "a.log") }, true));
  logger.info("Still here");
  live.flush();
  const messages = readFileSync(path, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => (JSON.parse(line) as { msg: string }).msg);
  assert.deepEqual(messages, [
    "One",
    "Enough",
    "Two",
    "Failed to apply new log settings; keeping the previous log",
    "Still here",
  ]);
  assert.equal(live.errors, 3);
});
