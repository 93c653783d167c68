import { CodedError } from "@bulrush/base";

/** Every code that this package throws. The README has the same list. */
export const SERVICE_ERROR_CODES = ["SERVICE_LOG_FILE", "SERVICE_TLS"] as const;
/** A stable error identifier. Callers should match on the code, not on the message. */
export type ServiceErrorCode = (typeof SERVICE_ERROR_CODES)[number];

/** A failure to open a log file or to load TLS certificates. */
export class ServiceError extends CodedError<ServiceErrorCode> {
  override readonly name = "ServiceError";
}
