/**
 * The error that setting parsers and field codecs throw; it never leaves this package. The message completes a sentence
 * that starts with the value, such as "is not a number".
 */
export class InvalidValue extends Error {
  /** Path of the invalid value within a structured field. */
  readonly path: (string | number)[] = [];
}

/**
 * A prefix that marks the text of a malformed FelixConfiguration field. It makes every agent reject the value instead
 * of treating the setting as unset.
 */
export const MALFORMED = "<malformed> ";

export function invalid(problem: string): never {
  throw new InvalidValue(problem);
}

/** Returns the result of `read`, or the `InvalidValue` that it throws. */
export function attempt<T>(read: () => T): T | InvalidValue {
  try {
    return read();
  } catch (error) {
    if (error instanceof InvalidValue) return error;
    throw error;
  }
}
