/** Signals a bug in Bulrush itself. The process exits and leaves the kernel state unchanged. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Throws an {@link AssertionError} if `condition` is falsy. A `message` function is only called on failure. */
export function assert(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionError(typeof message === "string" ? message : message());
}

/** Returns `value`, or throws an {@link AssertionError} when it is `undefined` or `null`. */
export function must<T>(value: T | undefined | null, description: string): T {
  if (value === undefined || value === null) throw new AssertionError(`Expected ${description} to be defined`);
  return value;
}

/** Asserts that a switch is exhaustive. A missing case fails type checking, and throws at run time. */
export function unreachable(value: never): never {
  throw new AssertionError(`Unreachable case: ${JSON.stringify(value)}`);
}
