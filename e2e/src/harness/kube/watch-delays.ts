import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

const POLL_MS = 50;

/** Delays the responses to the watches that pass through a proxy. No event is lost or reordered. */
export class WatchDelays {
  /** The number of watches so far, which is the ID of the next one. */
  #count = 0;
  #delayOf: (subject: string, id: number) => number = () => 0;

  /**
   * Delays the watches whose path or key contains `subject`, until the next call. An infinite delay is a hang.
   * With `onlyOpen`, later watches are not delayed.
   */
  set(subject: string, delayMs: number, { onlyOpen = false }: { readonly onlyOpen?: boolean } = {}): void {
    const endId = onlyOpen ? this.#count : Number.POSITIVE_INFINITY;
    this.#delayOf = (watched, id) => (id < endId && watched.includes(subject) ? delayMs : 0);
  }

  clear(): void {
    this.set("", 0);
  }

  /** Copies the response to a watch of `subject`. Calls `onEnd` after the last chunk, once `from` has closed. */
  relay(subject: string, from: Readable, to: Writable, onEnd: () => void): void {
    const id = this.#count++;
    const isOpen = (): boolean => !to.writableEnded && !to.destroyed;
    let queue = Promise.resolve();
    const enqueue = (action: () => void): void => {
      const arrivalMs = performance.now();
      queue = queue.then(async () => {
        while (isOpen() && performance.now() < arrivalMs + this.#delayOf(subject, id)) await sleep(POLL_MS);
        if (isOpen()) action();
      });
    };
    from.on("data", (chunk: Buffer) => enqueue(() => to.write(chunk)));
    from.on("close", () => enqueue(onEnd));
  }
}
