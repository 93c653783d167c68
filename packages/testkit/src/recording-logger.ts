type Level = "debug" | "info" | "warn" | "error" | "fatal";
type Fields = Readonly<Record<string, unknown>>;

interface LogRecord {
  readonly level: Level;
  readonly message: string;
  /** Includes inherited fields. Secrets are not redacted. */
  readonly fields: Fields;
}

/** Satisfies `Logger` structurally. It cannot import that type, because `@bulrush/service` is tested with this kit. */
export interface RecordingLogger extends Record<Level, (message: string, fields?: Fields) => void> {
  /** Everything logged by this logger and its children, oldest first. */
  readonly records: readonly LogRecord[];
  child(fields: Fields): RecordingLogger;
  isEnabled(level: Level): boolean;
}

/** Returns a logger that keeps the records of all levels in memory. */
export function recordingLogger(): RecordingLogger {
  return appendingTo([], {});
}

function appendingTo(records: LogRecord[], inherited: Fields): RecordingLogger {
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
    child: (fields) => appendingTo(records, { ...inherited, ...fields }),
    isEnabled: () => true,
  };
}
