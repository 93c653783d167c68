import type { Clock } from "@bulrush/base";
import type { Logger } from "@bulrush/service";
import type { ClientSession } from "./client-session.ts";
import type { SyncServerSettings } from "./settings.ts";

export interface DrainOptions {
  readonly clock: Clock;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  readonly settings: SyncServerSettings;
  readonly logger: Logger;
  /** Returns the client sessions that are still open, whatever their state. */
  readonly sessions: () => readonly ClientSession[];
}

/** Returns the interval that spreads the disconnections evenly over 95% of `budgetMs`, capped at `maxGapMs`. */
export function drainGapMs(connections: number, budgetMs: number, maxGapMs: number): number {
  return Math.min((0.95 * budgetMs) / Math.max(1, connections), maxGapMs);
}

/**
 * Disconnects all clients gradually, so that they do not overload the other replicas. After each interval (with 5%
 * jitter), one random client receives a goodbye message.
 */
export class Drain {
  /** Resolves when the last client session has closed. */
  readonly done: Promise<void>;
  readonly #options: DrainOptions;
  readonly #gapMs: number;
  readonly #drained = Promise.withResolvers<void>();

  constructor(options: DrainOptions) {
    this.#options = options;
    this.done = this.#drained.promise;
    const { settings, logger } = options;
    const sessions = options.sessions();
    this.#gapMs = drainGapMs(sessions.length, settings.shutdownTimeoutMs, settings.shutdownMaxGapMs);
    logger.info("Draining clients", { connections: sessions.length, gapMs: Math.round(this.#gapMs) });
    if (sessions.length === 0) this.onEmpty();
    else this.#scheduleNext();
  }

  /** Completes the drain. Call when the last session has closed. */
  onEmpty(): void {
    this.#drained.resolve();
  }

  #scheduleNext(): void {
    const { clock, random } = this.#options;
    clock.after(this.#gapMs * (0.95 + 0.1 * random()), () => {
      const open = this.#options.sessions().filter(({ state }) => state !== "closing" && state !== "closed");
      open[Math.floor(random() * open.length)]?.goodbye("draining", "The server is shutting down");
      if (open.length > 1) this.#scheduleNext();
    });
  }
}
