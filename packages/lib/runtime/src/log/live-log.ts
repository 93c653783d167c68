import { isDeepStrictEqual } from "node:util";
import type { LoadedConfig } from "@bulrush/config";
import { type RootLogger } from "./create-logger.ts";
import { type LogSettings, openLog } from "./open-log.ts";
import type { SwitchableLogger } from "./switchable-logger.ts";

/** A process log that is reopened when its settings change. */
export interface LiveLog {
  /** Number of lines logged at level error or fatal since startup. */
  readonly errors: number;
  /** Number of log lines dropped since startup. */
  readonly dropped: number;
  /** Reopens the log if its settings changed. On failure, logs an error and keeps the previous log. */
  update(loaded: LoadedConfig<LogSettings>): void;
  /** Writes buffered log lines synchronously. */
  flush(): void;
}

/** Redirects `logger` to the initial log and returns a handle that applies later changes to the log settings. */
export function liveLog(
  program: string,
  logger: SwitchableLogger,
  initial: { readonly log: RootLogger; readonly loaded: LoadedConfig<LogSettings> },
): LiveLog {
  let current = initial.log;
  let settings = settingsOf(initial.loaded.values);
  const previousTotals = { errors: 0, dropped: 0 };
  logger.switchTo(current);
  return {
    get errors() {
      return previousTotals.errors + current.errors;
    },
    get dropped() {
      return previousTotals.dropped + current.dropped;
    },
    update(loaded) {
      const desired = settingsOf(loaded.values);
      if (isDeepStrictEqual(desired, settings)) return;
      settings = desired;
      try {
        const next = openLog(program, loaded, logger);
        const previous = current;
        current = next;
        logger.switchTo(next);
        previousTotals.errors += previous.errors;
        previousTotals.dropped += previous.dropped;
        previous.close();
      } catch (error) {
        logger.error("Failed to apply new log settings; keeping the previous log", { error });
      }
    },
    flush: () => current.flush(),
  };
}

function settingsOf(values: LogSettings): LogSettings {
  const { DebugDisableLogDropping, LogFilePath, LogSeverityFile, LogSeverityScreen } = values;
  return { DebugDisableLogDropping, LogFilePath, LogSeverityFile, LogSeverityScreen };
}
