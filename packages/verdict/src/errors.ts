import { CodedError } from "@bulrush/base";

type FlowErrorCode =
  /** An address, protocol or port is malformed, or an address has the wrong IP version. */
  | "FLOW_INVALID"
  /** The flow names a workload, node or host endpoint that does not exist. */
  | "FLOW_ENDPOINT_UNKNOWN";

/** Thrown when a flow is malformed or names an unknown endpoint. */
export class FlowError extends CodedError<FlowErrorCode> {
  override readonly name = "FlowError";
}
