import type { DesiredSet } from "../../../kernel/nftables/desired-set.ts";

/**
 * Delays the removal of IP set elements by one transaction when an address moves between the hash set and the interval
 * set of the same IP set.
 *
 * A transaction switches rules and hash sets atomically, but new interval set elements become visible slightly later. A
 * packet can also be looked up in one set before the commit and in the other set after it. If an address moved within
 * one transaction, that packet would find it in neither set.
 *
 *     defer() ──> queued ──advance(): replacement is written──> due ──advance(): element is deleted
 *
 * Invariant: no element is both queued and due, and no deferred element is a current member of its IP set.
 */
export class DeferredRemovals {
  #queued = new Map<DesiredSet, Set<string>>();
  #due = new Map<DesiredSet, Set<string>>();

  /** Whether any IP set element is still waiting to be removed by a later transaction. */
  get isPending(): boolean {
    return this.#queued.size + this.#due.size > 0;
  }

  defer(kernelSet: DesiredSet, element: string): void {
    const elements = this.#queued.get(kernelSet) ?? new Set();
    this.#queued.set(kernelSet, elements.add(element));
  }

  /** Cancels the deferred removal of an IP set element. */
  cancel(kernelSet: DesiredSet, element: string): void {
    for (const stage of [this.#queued, this.#due]) {
      const elements = stage.get(kernelSet);
      if (elements?.delete(element) === true && elements.size === 0) stage.delete(kernelSet);
    }
  }

  /** Returns the elements of a kernel set whose removal is deferred. */
  pendingElements(kernelSet: DesiredSet): string[] {
    return [...(this.#queued.get(kernelSet) ?? []), ...(this.#due.get(kernelSet) ?? [])];
  }

  /** Cancels all deferred removals from a kernel set that is being deleted. */
  cancelAll(kernelSet: DesiredSet): void {
    this.#queued.delete(kernelSet);
    this.#due.delete(kernelSet);
  }

  /** Returns the IP set elements that the next nftables transaction may delete. Call once before each transaction. */
  advance(): ReadonlyMap<DesiredSet, ReadonlySet<string>> {
    const due = this.#due;
    this.#due = this.#queued;
    this.#queued = new Map();
    return due;
  }
}
