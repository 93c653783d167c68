import { CodedError } from "@bulrush/base";

/** All error codes of this package. Codes are never reused. The README lists them too. */
export const DATAPLANE_ERROR_CODES = [
  /** The kernel rejected every attempt to write the ruleset. The last accepted ruleset remains in effect. */
  "DATAPLANE_PROGRAM",
  /** Network interfaces or their addresses cannot be listed or watched. */
  "DATAPLANE_MONITOR",
  /** Every probe of the kernel's features failed for an unrelated reason, such as a lack of memory. */
  "DATAPLANE_PROBE",
  /** The kernel has gained a required feature that it lacked. Only a new process can start to enforce policy. */
  "DATAPLANE_RESTART",
  /** The worker thread failed or exited unexpectedly. */
  "DATAPLANE_WORKER",
] as const;
/** Stable identifier of a dataplane error. Match on the code, because messages can change. */
export type DataplaneErrorCode = (typeof DATAPLANE_ERROR_CODES)[number];

/** A fatal dataplane error. The kernel state is left in place; the process should exit and be restarted. */
export class DataplaneError extends CodedError<DataplaneErrorCode> {
  override readonly name = "DataplaneError";
}
