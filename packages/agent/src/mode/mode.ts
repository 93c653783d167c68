import type { DaemonRuntime, Shutdown } from "@bulrush/runtime";
import type { AdminSocketOptions } from "../admin/admin-socket.ts";
import type { AgentHandle } from "../api/agent-handle.ts";
import type { AgentOptions } from "../api/agent-options.ts";
import type { EffectiveSettings } from "../config/effective-settings.ts";
import type { ProcessOptions } from "../config/local-settings.ts";
import type { SourceFactory } from "../source/source.ts";

/** The services of the agent's process that a mode can use. */
export interface ModeContext extends Pick<ProcessOptions, "env">, DaemonRuntime {
  readonly settings: EffectiveSettings;
  readonly source: SourceFactory;
  readonly shutdown: Shutdown;
}

/** The components that differ between enforcing mode and shadow mode. */
export interface ModeComponents
  extends Pick<AgentOptions, "startDataplane" | "state" | "hasRules" | "listeners" | "notices"> {
  /** Called once, before the agent starts. Returns the mode's handlers for the admin socket. */
  readonly attach: (agent: AgentHandle) => Pick<AdminSocketOptions, "inspect" | "setPaused" | "shadow">;
}

/** Creates the components of a mode, once the settings are valid. They register their own shutdown steps. */
export type Mode = (context: ModeContext) => ModeComponents;
