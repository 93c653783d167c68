import { putRecent } from "@bulrush/base";

/**
 * Minimum time before the same client is asked again to move to another replica. A client that returns sooner has found
 * no better replica.
 */
const COOLDOWN_MS = 10 * 60_000;
/** Shed clients that are remembered. Beyond this number, the oldest is evicted. */
const MAX_ENTRIES = 20_000;

/**
 * Tracks recently shed clients. Callers must pass non-decreasing times.
 *
 * Invariant: there are at most MAX_ENTRIES entries, in chronological order.
 */
export class RecentlyShed {
  readonly #shedAtMs = new Map<string, number>();

  add(clientId: string, nowMs: number): void {
    putRecent(this.#shedAtMs, clientId, nowMs, MAX_ENTRIES);
  }

  /**
   * Counts the clients that came back after this Typha recently disconnected them to rebalance load. All times must use
   * the same clock.
   */
  countReconnected(
    streams: readonly { readonly clientId: string; readonly connectedAtMs: number }[],
    nowMs: number,
  ): number {
    return streams.filter(
      ({ clientId, connectedAtMs }) => this.has(clientId, nowMs) && connectedAtMs > (this.#shedAtMs.get(clientId) ?? 0),
    ).length;
  }

  has(clientId: string, nowMs: number): boolean {
    const atMs = this.#shedAtMs.get(clientId);
    return atMs !== undefined && nowMs - atMs <= COOLDOWN_MS;
  }
}
