import type { FelixConfig } from "@bulrush/config";
import type { LogLevel } from "./logger.ts";

/** A value of Calico's LogSeverity settings. An empty string disables the output. */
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

/** Converts a Calico log severity to a log level. */
export function logLevelOf(severity: Exclude<LogSeverity, "">): LogLevel {
  return LEVELS[severity];
}
