/** Allocates batch-local set IDs, which let later messages refer to a set that is not committed yet. */
export class SetIds {
  #last = 0;

  next(): number {
    this.#last += 1;
    return this.#last;
  }
}
