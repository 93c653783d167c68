import { setOrDelete } from "@bulrush/base";
import type { Verdict, VerdictMapState } from "@bulrush/nftables";

/**
 * The desired elements of a verdict map, and the changes that have not been written to the kernel yet.
 *
 * Invariant: `#written` has the kernel's verdict for each element that was set since the last write. It is empty until
 * the map is applied, because the first write includes every element.
 */
export class DesiredMap {
  readonly name: string;
  readonly key: VerdictMapState["key"];
  readonly #elements = new Map<string, Verdict>();
  readonly #written = new Map<string, Verdict | undefined>();
  #isApplied = false;

  constructor(name: string, key: VerdictMapState["key"]) {
    this.name = name;
    this.key = key;
  }

  get isApplied(): boolean {
    return this.#isApplied;
  }

  /** A live view of the map's elements. */
  get elements(): ReadonlyMap<string, Verdict> {
    return this.#elements;
  }

  /** Sets an element's verdict, or deletes the element if `verdict` is undefined. */
  set(element: string, verdict: Verdict | undefined): void {
    if (this.#isApplied && !this.#written.has(element)) this.#written.set(element, this.#elements.get(element));
    setOrDelete(this.#elements, element, verdict);
  }

  /** Returns the full desired map. `elements` is a live view, so read it before the next change. */
  state(): VerdictMapState {
    return { name: this.name, key: this.key, elements: this.#elements };
  }

  /** Returns the desired and the written verdicts of only the elements that were set since the last write. */
  difference(): { readonly desired: VerdictMapState; readonly current: VerdictMapState } {
    const desired = new Map<string, Verdict>();
    const current = new Map<string, Verdict>();
    for (const [element, written] of this.#written) {
      setOrDelete(desired, element, this.#elements.get(element));
      setOrDelete(current, element, written);
    }
    return { desired: { ...this.state(), elements: desired }, current: { ...this.state(), elements: current } };
  }

  /** Records that the kernel's copy of the map is up to date (true) or does not exist (false). */
  markApplied(isApplied: boolean): void {
    this.#isApplied = isApplied;
    this.#written.clear();
  }
}
