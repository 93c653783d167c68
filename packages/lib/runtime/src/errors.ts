import { CodedError } from "@bulrush/base";

/** Identifies an error of this package. Match on the code, because messages can change. Codes are never reused. */
export type ServiceErrorCode =
  /** A log file cannot be opened. */
  | "SERVICE_LOG_FILE"
  /** A key, certificate or CA file is unreadable or invalid, or the key does not match the certificate. */
  | "SERVICE_TLS";

/** A failure to open a log file or to load TLS certificates. */
export class ServiceError extends CodedError<ServiceErrorCode> {
  override readonly name = "ServiceError";
}
