import { hasCode, messageOf } from "@bulrush/base";
import { sendRequest } from "@bulrush/base/http";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import { inputError } from "../errors.ts";
import { readBody } from "../fleet/admin-http.ts";

export const DEFAULT_SOCKET = "/var/run/calico/bulrush-agent.sock";
/** Time for a query to the agent, including its response body, after which the query fails. */
const TIMEOUT_MS = 60_000;

export const SOCKET_OPTION: OptionSpec = {
  name: "socket",
  value: "PATH",
  doc: `Admin socket of the local agent (its AdminSocketPath setting). Default: ${DEFAULT_SOCKET}.`,
};

/**
 * Sends a request to the local agent's admin socket: a POST if it has a body. Returns the parsed JSON.
 *
 * @throws CtlError CTL_INPUT if the agent is unreachable or responds with a status other than 200.
 */
export async function queryAgent<T>(args: Pick<Arguments, "get">, path: string, body?: string): Promise<T> {
  const socketPath = args.get("socket") ?? DEFAULT_SOCKET;
  let timer: NodeJS.Timeout | undefined;
  try {
    return await sendRequest({
      options: { socketPath, path, agent: false },
      body,
      onAttempt: (request) => {
        timer = setTimeout(() => request.destroy(new Error(`no response within ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
      },
      read: async (response) => {
        const text = await readBody(response);
        if (response.statusCode !== 200) throw new Error(text.slice(0, 500).trim());
        return JSON.parse(text) as T;
      },
    });
  } catch (error) {
    const operation = body === undefined ? "query" : "change";
    throw inputError(`Failed to ${operation} the agent at ${socketPath}: ${messageOf(error)}${hintOf(error)}`, error);
  } finally {
    clearTimeout(timer);
  }
}

/** Returns a remedy to append to a missing-socket or permission error, or "" for other errors. */
function hintOf(error: unknown): string {
  if (hasCode(error, "ENOENT") || hasCode(error, "ECONNREFUSED"))
    return ". No agent is listening on this socket. Set --node NAME to reach an agent in a cluster, or set --socket";
  return hasCode(error, "EACCES") ? ". Run this command as root" : "";
}
