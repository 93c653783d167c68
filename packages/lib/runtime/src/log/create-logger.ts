import { openSync } from "node:fs";
import { createRequire } from "node:module";
import { isatty } from "node:tty";
import { type DestinationStream, multistream, type Logger as PinoLogger, pino, stdTimeFunctions } from "pino";
import type PinoPretty from "pino-pretty";
import { messageOf } from "@bulrush/base";
import { ServiceError } from "../errors.ts";
import { cleanFields } from "./fields.ts";
import { LogSink } from "./log-sink.ts";
import { LOG_LEVELS, type LogFields, type Logger, type LogLevel } from "./logger.ts";

/** A log destination. A terminal receives formatted text; any other destination receives JSON lines. */
export interface LogOutput {
  /** The log destination. A file is opened for appending and created if missing. */
  readonly to: "stdout" | "stderr" | { readonly file: string } | { readonly write: (line: string) => void };
  /** The minimum log level that this output receives. */
  readonly level: LogLevel;
}

export interface LoggerOptions {
  /** Value of the "program" field in every log line. */
  readonly program: string;
  readonly outputs: readonly LogOutput[];
  /**
   * If true, a blocked output never stalls the process: up to 1 MiB is buffered, and further lines are dropped and
   * counted. By default, writes block.
   */
  readonly dropWhenBlocked?: boolean;
}

/** The logger of the process, which owns the outputs. */
export interface RootLogger extends Logger {
  /** Writes buffered log lines synchronously. */
  flush(): void;
  /** Number of log lines dropped because an output was blocked. */
  readonly dropped: number;
  /** Number of lines logged at level error or fatal. */
  readonly errors: number;
  /** Flushes and closes the log files. The logger must not be used afterward. */
  close(): void;
}

/** Creates the root logger of a process. Throws SERVICE_LOG_FILE if a log file cannot be opened. */
export function createLogger(options: LoggerOptions): RootLogger {
  const outputs = options.outputs.map((output) => openOutput(output, options.dropWhenBlocked === true));
  const sinks = outputs.flatMap(({ sink }) => sink ?? []);
  const counts = { errors: 0 };
  const minLevel = LOG_LEVELS.find((level) => options.outputs.some((output) => output.level === level));
  const root = pino(
    {
      level: minLevel ?? "silent",
      base: { program: options.program },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    multistream(outputs),
  );
  return {
    ...wrap(root, counts),
    flush: () => sinks.forEach((sink) => sink.flush()),
    get dropped() {
      return sinks.reduce((sum, sink) => sum + sink.dropped, 0);
    },
    get errors() {
      return counts.errors;
    },
    close: () => sinks.forEach((sink) => sink.close()),
  };
}

/** A logger that writes nothing. */
export const silentLogger: Logger = createLogger({ program: "", outputs: [] });

function wrap(inner: PinoLogger, counts: { errors: number }): Logger {
  const write =
    (level: LogLevel) =>
    (message: string, fields?: LogFields): void => {
      if (level === "error" || level === "fatal") counts.errors++;
      if (!inner.isLevelEnabled(level)) return;
      if (fields === undefined) inner[level](message);
      else inner[level](cleanFields(fields), message);
    };
  return {
    debug: write("debug"),
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    fatal: write("fatal"),
    child: (fields) => wrap(inner.child(cleanFields(fields)), counts),
  };
}

interface OpenOutput {
  readonly level: LogLevel;
  readonly stream: DestinationStream;
  /** Set for a file descriptor, which must be flushed and closed. */
  readonly sink?: LogSink;
}

function openOutput({ to, level }: LogOutput, isAsync: boolean): OpenOutput {
  if (typeof to === "object" && "write" in to) return { level, stream: to };
  const fd = to === "stdout" ? 1 : to === "stderr" ? 2 : openLogFile(to.file);
  const sink = new LogSink({ fd, isAsync });
  return { level, stream: isatty(fd) ? prettyPrint(sink) : sink, sink };
}

function prettyPrint(sink: LogSink): DestinationStream {
  // Load pino-pretty on demand: production processes do not log to a terminal.
  const require = createRequire(import.meta.url);
  const { prettyFactory } = require("pino-pretty") as typeof PinoPretty;
  const format = prettyFactory({ singleLine: true, ignore: "program" });
  return { write: (line) => sink.write(format(line)) };
}

function openLogFile(path: string): number {
  try {
    return openSync(path, "a", 0o640);
  } catch (error) {
    throw new ServiceError(`Failed to open log file "${path}": ${messageOf(error)}`, {
      code: "SERVICE_LOG_FILE",
      op: "Open log file",
      cause: error,
      data: { path },
    });
  }
}
