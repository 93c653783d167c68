import { CodedError, type CodedErrorOptions } from "@bulrush/base";

/** Stable identifiers of the agent's operational errors. */
type AgentErrorCode =
  /** A critical setting in the datastore has no good value. The agent is not ready, and starts when it is corrected. */
  | "AGENT_INVALID_SETTINGS"
  /** The dataplane worker failed to start. The agent retries with backoff. */
  | "AGENT_DATAPLANE_START"
  /** The saved state is damaged, and is not used. */
  | "AGENT_STATE_CORRUPT"
  /** Another version or host saved the state, so it is not used. */
  | "AGENT_STATE_INCOMPATIBLE"
  /** A write failed or a bound was exceeded. The saved state is removed until saving can resume. */
  | "AGENT_STATE_WRITE"
  /** Installing the CNI plugins or the gate failed. The agent reports it in readiness or as `GateInactive`, and retries. */
  | "AGENT_CNI";

export class AgentError extends CodedError {
  override readonly name = "AgentError";

  constructor(code: AgentErrorCode, message: string, options?: Omit<CodedErrorOptions, "code">) {
    super(message, { ...options, code });
  }
}
