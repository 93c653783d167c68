import type { LoadedConfig } from "@bulrush/config";
import { createLogger, type LogOutput, type RootLogger } from "./create-logger.ts";
import type { Logger } from "./logger.ts";
import { type LogSeverity, logLevelOf } from "./severity.ts";

/** The logging settings that Typha and the agent share. */
export interface LogSettings {
  readonly LogFilePath: string;
  readonly LogSeverityFile: LogSeverity;
  readonly LogSeverityScreen: LogSeverity;
  readonly DebugDisableLogDropping: boolean;
}

/**
 * Opens the configured log outputs. If the default log file cannot be opened, reports that to `startupLogger` and
 * continues without a file.
 *
 * @throws ServiceError SERVICE_LOG_FILE if an explicitly configured file cannot be opened.
 */
export function openLog(program: string, loaded: LoadedConfig<LogSettings>, startupLogger: Logger): RootLogger {
  const { LogFilePath, LogSeverityFile, LogSeverityScreen, DebugDisableLogDropping } = loaded.values;
  const screen: LogOutput[] = LogSeverityScreen === "" ? [] : [{ to: "stdout", level: logLevelOf(LogSeverityScreen) }];
  const file: LogOutput[] =
    LogSeverityFile === "" || LogFilePath === ""
      ? []
      : [{ to: { file: LogFilePath }, level: logLevelOf(LogSeverityFile) }];
  const create = (outputs: readonly LogOutput[]): RootLogger =>
    createLogger({ program, outputs, dropWhenBlocked: !DebugDisableLogDropping });
  try {
    return create([...screen, ...file]);
  } catch (error) {
    if (loaded.origins.has("LogFilePath")) throw error;
    startupLogger.info("Cannot open the default log file; file logging is disabled", { path: LogFilePath });
    return create(screen);
  }
}
