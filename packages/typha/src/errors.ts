import { CodedError } from "@bulrush/base";

/** A key, certificate or CA file is unreadable or invalid, or the key does not match the certificate. */
type TyphaErrorCode = "TYPHA_TLS_FILE";

/** A server-side failure. Protocol errors of a client are reported to that client and never thrown. */
export class TyphaError extends CodedError<TyphaErrorCode> {
  override readonly name = "TyphaError";
  declare readonly code: TyphaErrorCode;
}
