import type { ClientSession, SessionContext } from "./client-session.ts";

type DrainOptions = Pick<SessionContext, "clock" | "random" | "settings" | "logger"> & {
  /** Returns the replicas that can take a client, best first. */
  readonly suggestPeers?: (() => readonly string[]) | undefined;
};

/** Returns the interval that spreads the disconnections evenly over 95% of `budgetMs`, capped at `maxGapMs`. */
export function drainGapMs(connections: number, budgetMs: number, maxGapMs: number): number {
  return Math.min((0.95 * budgetMs) / Math.max(1, connections), maxGapMs);
}

/**
 * Disconnects all clients gradually, so that they do not overload the other replicas. After each interval (with 5%
 * jitter), one random client receives a goodbye message. `sessions` are the open sessions, whatever their state.
 */
export function startDrain(
  sessions: ReadonlySet<ClientSession>,
  { clock, random, settings, logger, suggestPeers }: DrainOptions,
): void {
  const gapMs = drainGapMs(sessions.size, settings.shutdownTimeoutMs, settings.shutdownMaxGapMs);
  // A later connection is rejected at its hello, and must not prolong the drain.
  const remaining = new Set(sessions);
  logger.info("Draining clients", { connections: sessions.size, gapMs: Math.round(gapMs) });
  const dismiss = (session: ClientSession): void => {
    const reason = "The server is shutting down";
    remaining.delete(session);
    const peers = session.state === "streaming" && !session.isLeaving ? (suggestPeers?.() ?? []) : [];
    // A client that has somewhere to go keeps its stream until it is connected there.
    if (peers.length > 0) session.handOver(reason, peers, "draining");
    else session.goodbye("draining", reason);
  };
  const scheduleNext = (): void => {
    clock.after(gapMs * (0.95 + 0.1 * random()), () => {
      const open = [...remaining].filter(({ state }) => state !== "closing" && state !== "closed");
      const chosen = open[Math.floor(random() * open.length)];
      if (chosen !== undefined) dismiss(chosen);
      if (open.length > 1) scheduleNext();
    });
  };
  if (sessions.size > 0) scheduleNext();
}
