import { type LabelSet, NO_LABELS, sameLabels } from "./label-set.ts";

/** The effect of a profile update. */
export type ProfileChange = "added" | "changed" | "removed" | "none";

/**
 * Stores the inheritable labels of every profile, including profiles without labels. All label indexes share this store
 * and track only the profiles that their items reference.
 */
export class ProfileLabels {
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
   * Sets a profile's labels; `undefined` deletes the profile. The caller must notify the label indexes unless the
   * result is "none".
   */
  set(name: string, labels: LabelSet | undefined): ProfileChange {
    const old = this.#labels.get(name);
    if (labels === undefined) return this.#labels.delete(name) ? "removed" : "none";
    if (old !== undefined && sameLabels(old, labels)) return "none";
    this.#labels.set(name, labels);
    return old === undefined ? "added" : "changed";
  }
}
