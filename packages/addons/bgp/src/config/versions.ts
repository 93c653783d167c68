import type { JsonObject } from "@bulrush/model";

/** The version of a resource to use, or else a sentence that names the resource and says why it has none. */
export type Choice<T> =
  | { readonly value: T; readonly fault?: never }
  | { readonly value?: never; readonly fault: string };

/**
 * Replaces an unusable resource with its last working version, during one rendering.
 *
 * Invariant: `working` holds exactly the versions that this rendering has chosen, so a version is forgotten once nothing
 * refers to it. It includes passwords.
 */
export class Versions {
  /** By subject, such as `BGPPeer rack-1`. */
  readonly working: Record<string, unknown> = {};
  /** The `working` of the last rendering that produced a configuration. */
  readonly previous: JsonObject;
  /** Every problem of this rendering. None quotes a password. */
  readonly problems: Set<string> = new Set();

  constructor(previous: JsonObject) {
    this.previous = previous;
  }

  /** Chooses `current` unless `faultOf` objects to it. Reports a replacement, and leaves a `fault` to the caller. */
  choose<T>(subject: string, current: T, faultOf: (version: T) => string | undefined): Choice<T> {
    const fault = faultOf(current);
    const value = fault === undefined ? current : (this.previous[subject] as T);
    if (fault !== undefined) {
      // Checking the old version also keeps the filters and passwords that it refers to.
      if (value === undefined || faultOf(value) !== undefined) return { fault: `${subject}: ${fault}` };
      this.problems.add(`${subject}: ${fault}; its last working version stays in use`);
    }
    this.working[subject] = value;
    return { value };
  }
}
