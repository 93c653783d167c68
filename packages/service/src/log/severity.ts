import type { FelixConfig } from "@bulrush/config";
import type { LogLevel } from "./logger.ts";

/** Empty: that output is off. */
export type LogSeverity = FelixConfig["LogSeverityScreen"];

const LEVELS: Readonly<Record<Exclude<LogSeverity, "">, LogLevel>> = {
  TRACE: "debug",
  DEBUG: "debug",
  INFO: "info",
  WARNING: "warn",
  ERROR: "error",
  CRITICAL: "fatal",
  FATAL: "fatal",
};

/** The level that a severity stands for. */
export function logLevelOf(severity: Exclude<LogSeverity, "">): LogLevel {
  return LEVELS[severity];
}
