/** The log levels, from least to most severe. */
export const LOG_LEVELS = ["debug", "info", "warn", "error", "fatal"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** Structured fields of a log line. An Error is written with its message, code and stack. */
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * The logging interface of all packages. Messages are capitalized, have no final period and contain no variable values,
 * which belong in the fields. Never throws. Fields whose names suggest a secret are redacted.
 */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** Logs an unrecoverable error. Does not exit the process. */
  fatal(message: string, fields?: LogFields): void;
  /** Returns a logger that adds `fields` to every line. */
  child(fields: LogFields): Logger;
}
