/** The minimum timeout of a watch that receives bookmarks. Jitter of up to 100% keeps watches from ending together. */
const LONG_TIMEOUT_SECONDS = 300;

/**
 * Chooses `timeoutSeconds` for watch requests.
 *
 * The API server sends a bookmark every minute, but only for resource types that have changed since it started. A quiet
 * watch is therefore indistinguishable from a half-open connection. To avoid false alarms, watches request a timeout
 * shorter than the client's idle timeout. A long timeout is used only if the previous watch on the collection received
 * a bookmark and ended cleanly, because after an unclean end the client may reach a different server.
 */
export class WatchTimeouts {
  readonly #idleMs: number;
  readonly #random: () => number;
  readonly #bookmarked = new Set<string>();

  /**
   * @param idleMs The idle time after which the client considers a watch dead.
   * @param random Returns a random number in [0, 1) for jitter.
   */
  constructor(idleMs: number, random: () => number) {
    this.#idleMs = idleMs;
    this.#random = random;
  }

  /** Returns the timeout for the next watch on the collection at `path`. */
  nextTimeoutSeconds(path: string): number {
    const jitter = this.#random();
    if (this.#bookmarked.has(path)) return Math.floor(LONG_TIMEOUT_SECONDS * (1 + jitter));
    return Math.max(1, Math.floor((this.#idleMs / 1000) * (0.8 + 0.1 * jitter)));
  }

  recordEnd(path: string, sawBookmark: boolean, endedCleanly: boolean): void {
    if (sawBookmark && endedCleanly) this.#bookmarked.add(path);
    else this.#bookmarked.delete(path);
  }
}
