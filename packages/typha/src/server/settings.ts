/** Timeouts and limits of the sync server. Durations are in milliseconds. */
export interface SyncServerSettings {
  /** Pod or host name, sent to clients in the welcome message. */
  readonly serverName: string;
  /** Initial hard limit on client streams. Further clients are rejected. */
  readonly maxConnections: number;
  /** Total timeout for the TLS handshake, WebSocket upgrade and hello message. */
  readonly handshakeTimeoutMs: number;
  /** Timeout for a write to a client's socket. The client is disconnected when it expires. */
  readonly writeTimeoutMs: number;
  /** Time for which pod churn is batched for a client that gets many writes. Must be positive. */
  readonly churnIntervalMs: number;
  /** Interval between pings, before up to 10% jitter is added. */
  readonly pingIntervalMs: number;
  /** A client is disconnected if it does not reply to a ping within this time. */
  readonly pongTimeoutMs: number;
  /**
   * Maximum time by which a client may lag behind the cache. A client that lags more and is not catching up is
   * disconnected.
   */
  readonly maxFallBehindMs: number;
  /** Grace period after a client has been sent its snapshot, during which it may lag by more than `maxFallBehindMs`. */
  readonly newClientGraceMs: number;
  /** Maximum memory that a client's unsent updates may retain before Typha disconnects the client. */
  readonly maxBacklogBytes: number;
  /** Maximum time that a client with existing state waits for this replica to catch up before it is rejected. */
  readonly inSyncWaitMs: number;
  /** Time without a datastore response after which a stream is stale. 0 disables the check. */
  readonly staleAfterMs: number;
  /** Time allowed for draining all clients at shutdown. */
  readonly shutdownTimeoutMs: number;
  /** Maximum interval between client disconnections during a drain. */
  readonly shutdownMaxGapMs: number;
}

export const DEFAULT_SERVER_SETTINGS: SyncServerSettings = {
  serverName: "",
  maxConnections: 10_000,
  handshakeTimeoutMs: 10_000,
  writeTimeoutMs: 120_000,
  churnIntervalMs: 50,
  pingIntervalMs: 10_000,
  pongTimeoutMs: 60_000,
  maxFallBehindMs: 300_000,
  newClientGraceMs: 300_000,
  maxBacklogBytes: 128 * 1024 * 1024,
  inSyncWaitMs: 10_000,
  staleAfterMs: 120_000,
  shutdownTimeoutMs: 300_000,
  shutdownMaxGapMs: 1000,
};

/**
 * Returns the interval between checks of the session timeouts: an eighth of the shortest timeout, clamped to between 10
 * ms and 1 s.
 */
export function sweepIntervalMs(settings: SyncServerSettings): number {
  const shortest = Math.min(
    settings.handshakeTimeoutMs,
    settings.writeTimeoutMs,
    settings.pingIntervalMs,
    settings.pongTimeoutMs,
    settings.maxFallBehindMs,
  );
  return Math.min(1000, Math.max(10, shortest / 8));
}
