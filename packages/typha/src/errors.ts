import { CodedError } from "@bulrush/base";

/** The error codes of this package, which the README explains. Never reuse a retired code. */
export const TYPHA_ERROR_CODES = ["TYPHA_TLS_FILE"] as const;

type TyphaErrorCode = (typeof TYPHA_ERROR_CODES)[number];

/** A server-side failure. Protocol errors of a client are reported to that client and never thrown. */
export class TyphaError extends CodedError<TyphaErrorCode> {
  override readonly name = "TyphaError";
  declare readonly code: TyphaErrorCode;
}
