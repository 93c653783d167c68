import { execFile } from "node:child_process";
import type { Logger } from "@bulrush/runtime";
import type { AgentListener } from "../listener.ts";

/** Time for `systemd-notify` to exit, after which it is terminated and an error is logged. */
const TIMEOUT_MS = 60_000;

/**
 * Tells systemd that the service has started once policy is in the kernel, if the agent runs in a unit with
 * `Type=notify`. This is earlier than readiness, which may need the network that is waiting for the unit.
 */
export function notifySystemd(env: Readonly<Record<string, string | undefined>>, logger: Logger): AgentListener {
  if (!env["NOTIFY_SOCKET"]) return {};
  return {
    onDataplane({ msg }) {
      if (msg !== "DataplaneInSync") return;
      // Node.js cannot write to a Unix datagram socket.
      execFile("systemd-notify", ["--ready"], { env, timeout: TIMEOUT_MS }, (error) => {
        if (error !== null) logger.error("Failed to notify systemd that the agent has started", { error });
      });
    },
  };
}
