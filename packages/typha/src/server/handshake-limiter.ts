import type { CancelTimer, Clock } from "@bulrush/base";

/** Maximum number of concurrent handshakes. Each blocks the event loop for about 1 ms. */
const MAX_RUNNING = 64;
/** Time after which a handshake releases its concurrency slot. A stalled peer uses memory but no CPU. */
const SLOW_MS = 100;
/** Maximum number of unfinished handshakes, including slow and queued handshakes. */
const MAX_TOTAL = 4096;

/** A connection's permit to queue and run a handshake. */
export interface HandshakePermit {
  /** Releases the permit when the handshake has finished or the connection has closed. Idempotent. */
  done(): void;
}

interface Entry {
  state: "waiting" | "running" | "slow" | "done";
  readonly start: () => void;
  cancelTimer: CancelTimer;
}

/**
 * Limits concurrent handshakes, so that a reconnect storm does not stall existing streams. A stalled peer cannot block
 * other peers, because it loses its slot after 100 ms.
 *
 * Invariant: `#running` counts the running entries and `#total` the unfinished entries. `#waiting` is a FIFO queue that
 * may still contain canceled entries.
 */
export class HandshakeLimiter {
  readonly #clock: Clock;
  readonly #waiting: Entry[] = [];
  #running = 0;
  #total = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of unfinished handshakes. */
  get total(): number {
    return this.#total;
  }

  /**
   * Calls `start` as soon as a slot is free, possibly synchronously. Returns undefined if too many handshakes are
   * pending.
   */
  enqueue(start: () => void): HandshakePermit | undefined {
    if (this.#total >= MAX_TOTAL) return undefined;
    const entry: Entry = { state: "waiting", start, cancelTimer: () => {} };
    this.#total++;
    this.#waiting.push(entry);
    this.#startQueued();
    return { done: () => this.#end(entry) };
  }

  #startQueued(): void {
    while (this.#running < MAX_RUNNING) {
      const entry = this.#waiting.shift();
      if (entry === undefined) return;
      if (entry.state !== "waiting") continue;
      entry.state = "running";
      this.#running++;
      entry.cancelTimer = this.#clock.after(SLOW_MS, () => {
        entry.state = "slow";
        this.#running--;
        this.#startQueued();
      });
      entry.start();
    }
  }

  #end(entry: Entry): void {
    if (entry.state === "done") return;
    entry.cancelTimer();
    const wasRunning = entry.state === "running";
    entry.state = "done";
    this.#total--;
    if (!wasRunning) return;
    this.#running--;
    this.#startQueued();
  }
}
