import { assert } from "@bulrush/base";
import type { KeyField, SetState } from "@bulrush/nftables";

/** The size from which a set is created and read back separately from its table. */
export const LARGE_SET_ELEMENTS = 4096;

export type SetFlags = Pick<SetState, "size" | "timeout">;

/**
 * The desired elements of an nftables set, and the changes that have not been written to the kernel yet.
 *
 * Invariant: `#pending` maps an element to true (add) or false (delete). It is empty until the set is applied, because
 * the first write includes every element.
 */
export class DesiredSet {
  readonly name: string;
  readonly key: readonly KeyField[];
  readonly interval: boolean;
  readonly #flags: SetFlags;
  readonly #elements = new Set<string>();
  readonly #pending = new Map<string, boolean>();
  #applied = false;

  constructor(name: string, key: readonly KeyField[], interval: boolean, flags: SetFlags = {}) {
    this.#flags = flags;
    this.name = name;
    this.key = key;
    this.interval = interval;
  }

  get size(): number {
    return this.#elements.size;
  }

  get isApplied(): boolean {
    return this.#applied;
  }

  /** A live view of the set's elements. Deleting elements during iteration is safe. */
  get elements(): Iterable<string> {
    return this.#elements;
  }

  has(element: string): boolean {
    return this.#elements.has(element);
  }

  /** Adds an element. Returns false if it was already present. */
  add(element: string): boolean {
    const before = this.#elements.size;
    if (this.#elements.add(element).size === before) return false;
    if (this.#applied && !this.#pending.delete(element)) this.#pending.set(element, true);
    return true;
  }

  /** Deletes an element. Returns false if it was not present. */
  delete(element: string): boolean {
    if (!this.#elements.delete(element)) return false;
    if (this.#applied && !this.#pending.delete(element)) this.#pending.set(element, false);
    return true;
  }

  /** Replaces all elements of the set. */
  replace(elements: Iterable<string>): void {
    const desired: ReadonlySet<string> = elements instanceof Set ? elements : new Set(elements);
    for (const element of this.#elements) if (!desired.has(element)) this.delete(element);
    for (const element of desired) this.add(element);
  }

  /** Returns the full desired set. `elements` is a live view, so read it before the next change. */
  state(): SetState {
    return { name: this.name, key: this.key, interval: this.interval, ...this.#flags, elements: this.#elements };
  }

  /**
   * Returns the set's pending changes: `desired` holds the elements to add, and `current` holds the elements to delete.
   * Valid only after the set has been written to the kernel.
   */
  difference(): { readonly desired: SetState; readonly current: SetState } {
    assert(this.#applied, () => `Set ${this.name} is not in the kernel`);
    const added = new Set<string>();
    const removed = new Set<string>();
    for (const [element, isNew] of this.#pending) (isNew ? added : removed).add(element);
    return { desired: { ...this.state(), elements: added }, current: { ...this.state(), elements: removed } };
  }

  /** Records that the kernel's copy of the set is up to date (true) or does not exist (false). */
  markApplied(applied: boolean): void {
    this.#applied = applied;
    this.#pending.clear();
  }
}
