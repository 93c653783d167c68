import { assert } from "./assert.ts";

/**
 * A FIFO queue with a fixed capacity. It never drops items: producers apply backpressure by checking `isFull` or
 * awaiting `whenSpace()` before they push. It suits capacities of a few thousand, at which `Array.shift` is cheap.
 */
export class BoundedQueue<T> {
  readonly capacity: number;
  readonly #items: T[] = [];
  readonly #weigh: (item: T) => number;
  #weight = 0;
  #spaceWaiters: (() => void)[] = [];
  #itemWaiters: (() => void)[] = [];

  /**
   * @param weigh Returns how much of the capacity an item uses. The item that fills the queue may exceed the capacity.
   */
  constructor(capacity: number, weigh: (item: T) => number = () => 1) {
    assert(capacity > 0, "Queue capacity must be positive");
    this.capacity = capacity;
    this.#weigh = weigh;
  }

  /** The number of queued items. */
  get size(): number {
    return this.#items.length;
  }

  get isFull(): boolean {
    return this.#weight >= this.capacity;
  }

  /** Appends an item. Throws an AssertionError if the queue is full. */
  push(item: T): void {
    assert(!this.isFull, () => `Queue exceeded its capacity of ${this.capacity}`);
    this.#items.push(item);
    this.#weight += this.#weigh(item);
    wake(this.#itemWaiters);
  }

  /** Removes and returns the oldest item, or returns undefined if the queue is empty. */
  shift(): T | undefined {
    if (this.size === 0) return undefined;
    const item = this.#items.shift() as T;
    this.#weight -= this.#weigh(item);
    wake(this.#spaceWaiters);
    return item;
  }

  /** Resolves when the queue is not full. With multiple producers, recheck `isFull` afterward. */
  whenSpace(): Promise<void> {
    if (!this.isFull) return Promise.resolve();
    return new Promise((resolve) => this.#spaceWaiters.push(resolve));
  }

  /** Resolves when the queue is not empty. With multiple consumers, recheck `size` afterward. */
  whenItem(): Promise<void> {
    if (this.size > 0) return Promise.resolve();
    return new Promise((resolve) => this.#itemWaiters.push(resolve));
  }
}

function wake(waiters: (() => void)[]): void {
  for (const waiter of waiters.splice(0)) waiter();
}
