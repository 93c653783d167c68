import { CodedError, type CodedErrorOptions } from "@bulrush/base";

/** Stable identifiers of the agent's operational errors. The README describes them. */
type AgentErrorCode =
  | "AGENT_INVALID_SETTINGS"
  | "AGENT_DATAPLANE_START"
  | "AGENT_STATE_CORRUPT"
  | "AGENT_STATE_INCOMPATIBLE"
  | "AGENT_STATE_WRITE"
  | "AGENT_CNI";

export class AgentError extends CodedError {
  override readonly name = "AgentError";

  constructor(code: AgentErrorCode, message: string, options?: Omit<CodedErrorOptions, "code">) {
    super(message, { ...options, code });
  }
}
