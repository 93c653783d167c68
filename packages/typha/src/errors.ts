import { CodedError } from "@bulrush/base";

/** The error codes of this package and their meanings. The README has the same list. Never reuse a retired code. */
export const TYPHA_ERROR_CODES = {
  TYPHA_TLS_FILE: "A key, certificate or CA file is unreadable or invalid, or the key does not match the certificate",
} as const;

/** Stable identifier of a TyphaError. Match on the code, not on the message. */
export type TyphaErrorCode = keyof typeof TYPHA_ERROR_CODES;

/** A server-side failure. Protocol errors of a client are reported to that client and never thrown. */
export class TyphaError extends CodedError<TyphaErrorCode> {
  override readonly name = "TyphaError";
  declare readonly code: TyphaErrorCode;
}
