import type { Delta, Ping, Welcome } from "@bulrush/proto";

/**
 * Tracks how recent the client's state is, so that a stale server cannot roll it back. Times are Unix milliseconds by
 * the servers' clocks.
 *
 * Invariant: `#currentAsOfMs` never decreases.
 */
export class Freshness {
  #currentAsOfMs: number | undefined;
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
  onWelcome({ staleSinceMs }: Welcome): void {
    this.#staleSinceMs = staleSinceMs;
  }

  onPing({ sentAtMs, upstreamAgeMs, staleSinceMs }: Ping): void {
    this.#staleSinceMs = staleSinceMs;
    this.#advance(sentAtMs - upstreamAgeMs);
  }

  onDelta({ seenAtMs }: Delta): void {
    this.#advance(seenAtMs);
  }

  /**
   * Returns whether to accept a server's welcome. A fresh server is always accepted. A stale server must be at least as
   * recent as the client's state, or strictly more recent if the client is still connected to another server.
   */
  shouldAccept({ resume, staleSinceMs }: Welcome, hasServer: boolean): boolean {
    // A server that resumes the stream sends only changes made after the client's state, so no rollback is possible.
    if (resume === "deltas" || staleSinceMs === undefined || this.#currentAsOfMs === undefined) return true;
    return hasServer ? staleSinceMs > this.#currentAsOfMs : staleSinceMs >= this.#currentAsOfMs;
  }

  #advance(atMs: number): void {
    if (this.#currentAsOfMs === undefined || atMs > this.#currentAsOfMs) this.#currentAsOfMs = atMs;
  }
}
