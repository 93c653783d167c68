import { addMember, type CancelTimer, type Clock, removeMember } from "@bulrush/base";
import { FairPool } from "@bulrush/runtime";

/**
 * Maximum number of concurrent handshakes, not counting those older than {@link SLOW_MS}. Each blocks the event loop
 * for about 1 ms.
 */
const MAX_RUNNING = 64;
/** Time after which a handshake releases its concurrency slot. A stalled peer uses memory but no CPU. */
const SLOW_MS = 100;
/** Maximum number of unfinished handshakes, including slow and queued handshakes. */
const MAX_TOTAL = 4096;

interface Entry {
  state: "waiting" | "running" | "slow" | "done";
  readonly peer: string;
  readonly start: () => void;
  readonly evict: () => void;
  cancelTimer: CancelTimer;
}

/**
 * Limits concurrent handshakes, so that a reconnect storm does not stall existing streams. A stalled peer cannot block
 * other peers, because it loses its slot after 100 ms, and peers take turns.
 *
 * Invariant: `#running` counts the running entries and `#unfinished` holds all but the done ones. `#waiting` holds a
 * non-empty FIFO queue per peer, in the order of their turns.
 */
export class HandshakeLimiter {
  readonly #clock: Clock;
  readonly #waiting = new Map<string, Set<Entry>>();
  readonly #unfinished = new FairPool<Entry>(MAX_TOTAL);
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of unfinished handshakes. */
  get total(): number {
    return this.#unfinished.size;
  }

  /**
   * Queues a handshake and calls `start` as soon as the concurrency limit allows, possibly synchronously. If too many
   * handshakes are pending, the limiter picks the peer that has the most. It ends that peer's oldest handshake and
   * calls the handshake's `evict` callback.
   *
   * @returns An idempotent function to call when the handshake has finished or the connection has closed.
   */
  enqueue(peer: string, start: () => void, evict: () => void): () => void {
    const entry: Entry = { state: "waiting", peer, start, evict, cancelTimer: () => {} };
    addMember(this.#waiting, peer, entry);
    const evicted = this.#unfinished.add(peer, entry);
    if (evicted !== undefined) {
      this.#end(evicted);
      evicted.evict();
    }
    this.#startQueued();
    return () => this.#end(entry);
  }

  #startQueued(): void {
    while (this.#running < MAX_RUNNING) {
      const [queue] = this.#waiting.values();
      const [entry] = queue ?? [];
      if (queue === undefined || entry === undefined) return;
      queue.delete(entry);
      this.#waiting.delete(entry.peer);
      if (queue.size > 0) this.#waiting.set(entry.peer, queue);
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
    this.#unfinished.delete(entry);
    removeMember(this.#waiting, entry.peer, entry);
    if (!wasRunning) return;
    this.#running--;
    this.#startQueued();
  }
}
