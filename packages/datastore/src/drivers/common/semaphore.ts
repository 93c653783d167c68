import { abortable } from "@bulrush/base";

/** A counting semaphore that grants permits in FIFO order. */
export class Semaphore {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  /** Waits for a permit, which the caller holds with `using`. Rejects if `signal` aborts first. */
  async acquire(signal: AbortSignal): Promise<Disposable> {
    signal.throwIfAborted();
    if (this.#free > 0) this.#free--;
    else {
      const { promise, resolve: grant } = Promise.withResolvers<void>();
      this.#waiting.add(grant);
      await abortable(promise, signal).catch((error: unknown) => {
        // A permit that was granted at the moment of the abort goes to the next caller.
        if (!this.#waiting.delete(grant)) this.#release();
        throw error;
      });
    }
    return { [Symbol.dispose]: () => this.#release() };
  }

  #release(): void {
    const [grant] = this.#waiting;
    if (grant === undefined) return void this.#free++;
    this.#waiting.delete(grant);
    grant();
  }
}
