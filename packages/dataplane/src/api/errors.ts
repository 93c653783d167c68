import { CodedError } from "@bulrush/base";

/** Identifies a dataplane error. Match on the code, because messages can change. Codes are never reused. */
export type DataplaneErrorCode =
  /** The kernel rejected every attempt to write the ruleset. The last accepted ruleset remains in effect. */
  | "DATAPLANE_PROGRAM"
  /** Network interfaces or their addresses cannot be listed or watched. */
  | "DATAPLANE_MONITOR"
  /** Every probe of the kernel's features failed for an unrelated reason, such as a lack of memory. */
  | "DATAPLANE_PROBE"
  /** The kernel has gained a required feature that it lacked. Only a new process can start to enforce policy. */
  | "DATAPLANE_RESTART"
  /** The worker thread failed or exited unexpectedly. `data.code` has the underlying code, if any. */
  | "DATAPLANE_WORKER";

/** A fatal dataplane error. The kernel state is left in place; the process should exit and be restarted. */
export class DataplaneError extends CodedError<DataplaneErrorCode> {
  override readonly name = "DataplaneError";
}
