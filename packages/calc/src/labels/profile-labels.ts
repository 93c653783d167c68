import { type LabelSet, NO_LABELS, sameLabels } from "./label-set.ts";

/**
 * Stores the inheritable labels of every profile, including profiles without labels. All label indexes share this store
 * and track only the profiles that their items reference.
 */
export class ProfileLabelIndex {
  readonly #labels = new Map<string, LabelSet>();

  /** Number of profiles. */
  get size(): number {
    return this.#labels.size;
  }

  /** Returns a profile's labels, or an empty set if the profile does not exist. */
  get(name: string): LabelSet {
    return this.#labels.get(name) ?? NO_LABELS;
  }

  /**
   * Sets a profile's labels; `undefined` deletes the profile. Returns true if that is a change, of which the caller must
   * notify the label indexes.
   */
  set(name: string, labels: LabelSet | undefined): boolean {
    const old = this.#labels.get(name);
    if (labels === undefined) return this.#labels.delete(name);
    if (old !== undefined && sameLabels(old, labels)) return false;
    this.#labels.set(name, labels);
    return true;
  }
}
