/** Timeouts and limits of the sync server. Durations are in milliseconds. */
export const DEFAULT_SERVER_SETTINGS = {
  /** Pod or host name, sent to clients in the welcome message. */
  serverName: "",
  /**
   * Initial hard limit on client streams, excluding managers. A further client is rejected, unless it can displace a
   * stream of the peer with the most streams. A `felix` stream can also displace another type from its own peer.
   */
  maxConnections: 10_000,
  /** Total timeout for the TLS handshake, WebSocket upgrade and hello message. */
  handshakeTimeoutMs: 10_000,
  /** Timeout for a write to a client's socket. The client is disconnected when it expires. */
  writeTimeoutMs: 120_000,
  /** Time for which pod churn is batched for a client that gets many writes. Must be positive. */
  churnIntervalMs: 50,
  /** Interval between pings, before up to 10% jitter is added. */
  pingIntervalMs: 10_000,
  /** A client is disconnected if it does not reply to a ping within this time. */
  pongTimeoutMs: 60_000,
  /**
   * Maximum time by which a client may lag behind the cache. A client that lags more and is not catching up is
   * disconnected.
   */
  maxFallBehindMs: 300_000,
  /** Grace period after a client has been sent its snapshot, during which it may lag by more than `maxFallBehindMs`. */
  newClientGraceMs: 300_000,
  /** Maximum memory that a client's unsent updates may retain before Typha disconnects the client. */
  maxBacklogBytes: 128 * 1024 * 1024,
  /** Maximum time that a client with existing state waits for this replica to catch up before it is rejected. */
  inSyncWaitMs: 10_000,
  /** Time without a datastore response after which a stream is stale. 0 disables the check. */
  staleAfterMs: 120_000,
  /** Time allowed for draining all clients at shutdown. */
  shutdownTimeoutMs: 300_000,
  /** Maximum interval between client disconnections during a drain. */
  shutdownMaxGapMs: 1000,
};

export type SyncServerSettings = Readonly<typeof DEFAULT_SERVER_SETTINGS>;

/**
 * Returns the interval between checks of the session timeouts: an eighth of the shortest timeout, clamped to between 10
 * ms and 1 s.
 */
export function sweepIntervalMs(settings: SyncServerSettings): number {
  const shortest = Math.min(
    settings.writeTimeoutMs,
    settings.pingIntervalMs,
    settings.pongTimeoutMs,
    settings.maxFallBehindMs,
  );
  return Math.min(1000, Math.max(10, shortest / 8));
}
