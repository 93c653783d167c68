/** The structured details of an operational error. */
export interface CodedErrorOptions {
  /** A stable error code in UPPER_SNAKE_CASE. Callers match on the code, never on the message. */
  readonly code: string;
  /** The operation that failed, such as "Bind netlink socket". */
  readonly op?: string;
  readonly cause?: unknown;
  /** Structured log fields, such as the file, peer or errno. */
  readonly data?: Readonly<Record<string, unknown>>;
}

/**
 * An operational error: a failure with an external cause, as opposed to a bug. Packages define a subclass, whose
 * constructor accepts only `Code`, and list its codes in their `errors.ts`.
 */
export class CodedError<Code extends string = string> extends Error {
  override readonly name: string = "CodedError";
  /** A stable error code. Callers match on the code, never on the message. */
  readonly code: string;
  readonly op: string | undefined;
  /** Structured log fields that describe the error. May be empty. */
  readonly data: Readonly<Record<string, unknown>>;

  constructor(message: string, options: CodedErrorOptions & { readonly code: Code }) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = options.code;
    this.op = options.op;
    this.data = options.data ?? {};
  }
}

/** Returns whether `error` is an Error with this `code`, such as a {@link CodedError} or a Node.js system error. */
export function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}

/** Returns the message of an Error, or the string form of any other thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** For `catch`: turns ENOENT into `undefined` and rethrows other errors. */
export function ignoreMissing(error: unknown): undefined {
  if (!hasCode(error, "ENOENT")) throw error;
}
