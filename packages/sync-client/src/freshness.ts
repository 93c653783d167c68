import type { Delta, Ping, Welcome } from "@bulrush/proto";

/**
 * Tracks how recent the client's state is, so that a stale server cannot roll it back. Times are Unix milliseconds by
 * the servers' clocks.
 *
 * Invariant: `#currentAsOfMs` never decreases.
 */
export class Freshness {
  #currentAsOfMs: number | undefined;
  #epoch: string | undefined;
  #staleSinceMs: number | undefined;

  /** The time since which the current server has been stale, according to its last ping or welcome. */
  get staleSinceMs(): number | undefined {
    return this.#staleSinceMs;
  }

  /** Records the time at which the restored state was last known to be current. */
  onRestored(atMs: number): void {
    this.#advance(atMs);
  }

  /** Records whether a newly connected server's data is stale, and since when. */
  onWelcome({ epoch, staleSinceMs }: Welcome): void {
    this.#epoch = epoch;
    this.#staleSinceMs = staleSinceMs;
  }

  onPing({ sentAtMs, upstreamAgeMs, staleSinceMs }: Ping): void {
    this.#staleSinceMs = staleSinceMs;
    this.#advance(sentAtMs - upstreamAgeMs);
  }

  onDelta({ seenAtMs, kvs }: Delta): void {
    // The empty delta that opens a scoped stream may have the current time, even if the server is stale.
    if (kvs.length > 0 || this.#staleSinceMs === undefined) this.#advance(seenAtMs);
  }

  /**
   * Returns whether to accept a server's welcome. A fresh server is always accepted. A stale server must be at least as
   * recent as the client's state, or strictly more recent if the client is still connected to another server.
   */
  shouldAccept({ epoch, staleSinceMs }: Welcome, hasServer: boolean): boolean {
    // The cache that the client's state came from only moves forward, so no rollback is possible.
    if (epoch === this.#epoch || staleSinceMs === undefined || this.#currentAsOfMs === undefined) return true;
    return hasServer ? staleSinceMs > this.#currentAsOfMs : staleSinceMs >= this.#currentAsOfMs;
  }

  #advance(atMs: number): void {
    if (this.#currentAsOfMs === undefined || atMs > this.#currentAsOfMs) this.#currentAsOfMs = atMs;
  }
}
