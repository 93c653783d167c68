import type { Clock } from "@bulrush/base";
import type { LogFields, Logger } from "@bulrush/runtime";

/** Maximum log lines per message and minute. Further lines are only counted. */
const LINES_PER_MINUTE = 30;
const MINUTE_MS = 60_000;

/**
 * Rate-limited log for events that unauthenticated peers can trigger, so that a port scanner or misconfigured agents
 * cannot fill the disk. Each message is logged at most 30 times per minute. The first line of the next minute reports
 * the number of suppressed lines.
 */
export class RateLimitedLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #counts = new Map<string, { sinceMs: number; lines: number }>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * Logs a warning unless it is rate limited. `message` must be a constant, because each message has its own counter.
   */
  warn(message: string, fields: LogFields): void {
    const nowMs = this.#clock.monotonicMs();
    const count = this.#counts.get(message);
    if (count === undefined || nowMs - count.sinceMs >= MINUTE_MS) {
      const suppressed = count === undefined ? 0 : count.lines - LINES_PER_MINUTE;
      this.#counts.set(message, { sinceMs: nowMs, lines: 1 });
      this.#logger.warn(message, suppressed > 0 ? { ...fields, suppressedLines: suppressed } : fields);
      return;
    }
    count.lines++;
    if (count.lines <= LINES_PER_MINUTE) this.#logger.warn(message, fields);
  }
}
