/** Runs asynchronous tasks one at a time, in order. A task that fails does not affect the next one. */
export class SerialQueue {
  #tail: Promise<unknown> = Promise.resolve();

  run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(task);
    this.#tail = result.catch(() => {});
    return result;
  }

  /** Resolves when the tasks queued so far have settled. */
  async drained(): Promise<void> {
    await this.#tail;
  }
}
