/** Thrown by parsers and field codecs; never leaves this package. The message is a predicate: "is not a number". */
export class InvalidValue extends Error {
  /** Path of the invalid value within a structured field. */
  readonly path: (string | number)[] = [];
}

/** Prefixes the text of a malformed resource field, so that every agent rejects it instead of seeing it as unset. */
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
