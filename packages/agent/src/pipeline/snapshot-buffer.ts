import type { Update } from "@bulrush/model";

/**
 * Buffers the newest value of each key until the calculation graph can be built. Deleted keys are dropped, so the
 * buffer is bounded by the size of the datastore.
 */
export class SnapshotBuffer {
  readonly #newest = new Map<string, Update>();

  get size(): number {
    return this.#newest.size;
  }

  add(updates: readonly Update[]): void {
    for (const update of updates) {
      if (update.value === undefined) this.#newest.delete(update.path);
      else this.#newest.set(update.path, update);
    }
  }

  values(): Iterable<Update> {
    return this.#newest.values();
  }

  /** Removes and yields the buffered updates in batches of at most `batchSize`. */
  *drain(batchSize: number): Generator<readonly Update[]> {
    let batch: Update[] = [];
    for (const [path, update] of this.#newest) {
      this.#newest.delete(path);
      batch.push(update);
      if (batch.length < batchSize) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }
}
