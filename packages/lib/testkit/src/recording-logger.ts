type Level = "debug" | "info" | "warn" | "error" | "fatal";
type Fields = Readonly<Record<string, unknown>>;

interface LogRecord {
  readonly level: Level;
  readonly message: string;
  /** The log fields, including fields inherited from parent loggers. Secrets are not redacted. */
  readonly fields: Fields;
}

/** An in-memory `Logger`. The type is redeclared here to avoid a dependency cycle with `@bulrush/runtime`. */
export interface RecordingLogger extends Record<Level, (message: string, fields?: Fields) => void> {
  /** Everything logged by this logger and its children, oldest first. */
  readonly records: readonly LogRecord[];
  child(fields: Fields): RecordingLogger;
}

/** Returns a logger that keeps the records of all levels in memory. */
export function recordingLogger(): RecordingLogger {
  return createLogger([], {});
}

function createLogger(records: LogRecord[], inherited: Fields): RecordingLogger {
  const write = (level: Level) => (message: string, fields?: Fields) => {
    records.push({ level, message, fields: { ...inherited, ...fields } });
  };
  return {
    records,
    debug: write("debug"),
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    fatal: write("fatal"),
    child: (fields) => createLogger(records, { ...inherited, ...fields }),
  };
}
