import { CodedError } from "@bulrush/base";

/** Every error code that this package throws. */
export type CtlErrorCode =
  /** The command line is invalid. Exit code 2. */
  | "CTL_USAGE"
  /** A requested file, resource or server is missing or invalid. Exit code 1, or 2 for `diff`, `shadow` and `test`. */
  | "CTL_INPUT"
  /** The reader closed the output pipe. The command exits silently, with code 0 unless its input was unusable. */
  | "CTL_OUTPUT_CLOSED"
  /**
   * Writing the output failed, for example because the disk is full. Exit code 1, or 2 for `diff`, `shadow` and `test`.
   */
  | "CTL_OUTPUT_FAILED";

/** An expected failure that ends a command. The user sees only the message, without a stack trace. */
export class CtlError extends CodedError<CtlErrorCode> {
  override readonly name = "CtlError";
}

/** Creates a CTL_USAGE error for an invalid command line. */
export function usageError(message: string): CtlError {
  return new CtlError(message, { code: "CTL_USAGE" });
}

/** Creates a CTL_INPUT error for missing or invalid input. */
export function inputError(message: string, cause?: unknown): CtlError {
  return new CtlError(message, { code: "CTL_INPUT", cause });
}

/** Expected errors carry a code. Node's `ERR_*` codes indicate programming errors. */
export function isOperational(error: unknown): boolean {
  return error instanceof Error && "code" in error && typeof error.code === "string" && !error.code.startsWith("ERR_");
}
