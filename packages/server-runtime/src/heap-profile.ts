import { closeSync, openSync } from "node:fs";
import { writeHeapSnapshot } from "node:v8";
import type { Clock } from "@bulrush/base";
import type { Logger, SignalSource } from "@bulrush/runtime";

export interface HeapProfileOptions {
  /** Output file, or empty to disable. `<timestamp>` is replaced with the local time as YYYY-MM-DD-HH:MM:SS. */
  readonly path: string;
  readonly clock: Pick<Clock, "nowMs" | "monotonicMs">;
  readonly logger: Logger;
  readonly signals: SignalSource;
  /**
   * Writes the heap profile to `path`. The default writes a heap snapshot with mode 0600, because the heap contains TLS
   * keys.
   */
  readonly write?: (path: string) => void;
}

/**
 * Writes a heap snapshot on each SIGUSR1, and returns a function that removes the handler. Writing blocks the event
 * loop, for several seconds with a large cache. Failures are logged.
 *
 * The handler is installed even without a path, because Node.js would otherwise open its debugger port to every process
 * on the host.
 */
export function writeHeapProfileOnSignal(options: HeapProfileOptions): () => void {
  const { path, clock, logger, signals, write = writePrivateSnapshot } = options;
  const onSignal = (): void => {
    if (path === "") {
      logger.warn("Ignoring SIGUSR1: set DebugMemoryProfilePath to write heap profiles");
      return;
    }
    const file = path.replaceAll("<timestamp>", formatLocalTime(new Date(clock.nowMs())));
    const startMs = clock.monotonicMs();
    try {
      write(file);
      logger.info("Wrote a heap profile", { file, durationMs: Math.round(clock.monotonicMs() - startMs) });
    } catch (error) {
      logger.error("Cannot write a heap profile", { file, error });
    }
  };
  signals.on("SIGUSR1", onSignal);
  return () => void signals.off("SIGUSR1", onSignal);
}

function writePrivateSnapshot(path: string): void {
  closeSync(openSync(path, "w", 0o600));
  writeHeapSnapshot(path);
}

function formatLocalTime(date: Date): string {
  const pad = (value: number): string => String(value).padStart(2, "0");
  const day = [date.getFullYear(), pad(date.getMonth() + 1), pad(date.getDate())];
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(pad);
  return `${day.join("-")}-${time.join(":")}`;
}
