import type { ClientSession, SessionContext } from "./client-session.ts";

type DrainOptions = Pick<SessionContext, "clock" | "random" | "settings" | "logger">;

/** Returns the interval that spreads the disconnections evenly over 95% of `budgetMs`, capped at `maxGapMs`. */
export function drainGapMs(connections: number, budgetMs: number, maxGapMs: number): number {
  return Math.min((0.95 * budgetMs) / Math.max(1, connections), maxGapMs);
}

/**
 * Disconnects all clients gradually, so that they do not overload the other replicas. After each interval (with 5%
 * jitter), one random client receives a goodbye message. `sessions` is the live set of open sessions, whatever their
 * state.
 */
export function startDrain(
  sessions: ReadonlySet<ClientSession>,
  { clock, random, settings, logger }: DrainOptions,
): void {
  const gapMs = drainGapMs(sessions.size, settings.shutdownTimeoutMs, settings.shutdownMaxGapMs);
  logger.info("Draining clients", { connections: sessions.size, gapMs: Math.round(gapMs) });
  const scheduleNext = (): void => {
    clock.after(gapMs * (0.95 + 0.1 * random()), () => {
      const open = [...sessions].filter(({ state }) => state !== "closing" && state !== "closed");
      open[Math.floor(random() * open.length)]?.goodbye("draining", "The server is shutting down");
      if (open.length > 1) scheduleNext();
    });
  };
  if (sessions.size > 0) scheduleNext();
}
