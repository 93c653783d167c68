import { addMember, removeMember } from "@bulrush/base";
import type { ShardedSet } from "./sharded-set.ts";

/**
 * Delays the removal of IP set elements by one transaction when an address moves between two nftables sets of the same
 * IP set, such as its hash set and its interval set.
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
  #queued = new Map<ShardedSet, Set<string>>();
  #due = new Map<ShardedSet, Set<string>>();

  /** Whether any IP set element is still waiting to be removed by a later transaction. */
  get isPending(): boolean {
    return this.#queued.size + this.#due.size > 0;
  }

  /** Returns true if the removal of any element of a kernel set is deferred. */
  has(kernelSet: ShardedSet): boolean {
    return this.#queued.has(kernelSet) || this.#due.has(kernelSet);
  }

  defer(kernelSet: ShardedSet, element: string): void {
    addMember(this.#queued, kernelSet, element);
  }

  /** Cancels the deferred removal of an IP set element. */
  cancel(kernelSet: ShardedSet, element: string): void {
    for (const stage of [this.#queued, this.#due]) removeMember(stage, kernelSet, element);
  }

  /** Returns the elements of a kernel set whose removal is deferred. */
  pendingElements(kernelSet: ShardedSet): string[] {
    return [...(this.#queued.get(kernelSet) ?? []), ...(this.#due.get(kernelSet) ?? [])];
  }

  /** Cancels all deferred removals from a kernel set that is being deleted. */
  cancelAll(kernelSet: ShardedSet): void {
    this.#queued.delete(kernelSet);
    this.#due.delete(kernelSet);
  }

  /** Returns the IP set elements that the next nftables transaction may delete. Call once before each transaction. */
  advance(): ReadonlyMap<ShardedSet, ReadonlySet<string>> {
    const due = this.#due;
    this.#due = this.#queued;
    this.#queued = new Map();
    return due;
  }
}
