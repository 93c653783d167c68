/**
 * Buffers and coalesces the updates and removals for one kind of object. The last update wins, an unsent object needs
 * no removal, and a recreated object is only updated. Messages are flushed in ID order for deterministic output.
 *
 * Invariant: no ID is in both `#updates` and `#removes`, and every ID in `#removes` was previously sent.
 */
export class PendingTable<U, R> {
  readonly #updates = new Map<string, U>();
  readonly #removes = new Map<string, R>();
  readonly #sent = new Set<string>();

  update(id: string, message: U): void {
    this.#removes.delete(id);
    this.#updates.set(id, message);
  }

  remove(id: string, message: R): void {
    this.#updates.delete(id);
    if (this.#sent.has(id)) this.#removes.set(id, message);
  }

  /** Visits the changes that the next flush sends. A removal has no update. */
  forEachChange(visit: (id: string, update: U | undefined) => void): void {
    for (const [id, update] of this.#updates) visit(id, update);
    for (const id of this.#removes.keys()) visit(id, undefined);
  }

  flushUpdates(sink: (message: U) => void): void {
    if (this.#updates.size === 0) return;
    for (const id of sortedKeys(this.#updates)) {
      sink(this.#updates.get(id) as U);
      this.#sent.add(id);
    }
    this.#updates.clear();
  }

  flushRemoves(sink: (message: R) => void): void {
    if (this.#removes.size === 0) return;
    for (const id of sortedKeys(this.#removes)) {
      sink(this.#removes.get(id) as R);
      this.#sent.delete(id);
    }
    this.#removes.clear();
  }

  /** Flushes the removals and then the updates, so that old and new objects cannot conflict. */
  flush(sink: (message: U | R) => void): void {
    this.flushRemoves(sink);
    this.flushUpdates(sink);
  }
}

export function sortedKeys(map: ReadonlyMap<string, unknown>): string[] {
  return [...map.keys()].sort();
}
