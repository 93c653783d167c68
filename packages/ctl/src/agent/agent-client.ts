import { request, type IncomingMessage } from "node:http";
import { messageOf } from "@bulrush/base";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import { inputError } from "../errors.ts";

export const DEFAULT_SOCKET = "/var/run/calico/bulrush-agent.sock";
const TIMEOUT_MS = 60_000;
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;

export const SOCKET_OPTION: OptionSpec = {
  name: "socket",
  value: "PATH",
  doc: `Admin socket of the local agent (its AdminSocketPath setting). Default: ${DEFAULT_SOCKET}.`,
};

/**
 * Sends a GET request to the local agent's admin socket and returns the parsed JSON response.
 *
 * @throws CtlError CTL_INPUT if the agent is unreachable or responds with a status other than 200.
 */
export async function queryAgent<T>(args: Pick<Arguments, "get">, path: string): Promise<T> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return withResponse(args, path, async (response) => {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      if ((bytes += chunk.length) > MAX_RESPONSE_BYTES) throw new Error("Agent response exceeds the size limit");
    }
    return JSON.parse(Buffer.concat(chunks).toString("utf8")) as T;
  });
}

/**
 * Streams newline-delimited JSON from the local agent to `onValue` until the agent ends the response. Throws the same
 * errors as {@link queryAgent}.
 */
export async function streamFromAgent<T>(
  args: Arguments,
  path: string,
  onValue: (value: T) => Promise<void>,
): Promise<void> {
  await withResponse(args, path, async (response) => {
    let rest = "";
    for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>) {
      const lines = (rest + chunk).split("\n");
      rest = lines.pop() ?? "";
      if (rest.length > MAX_RESPONSE_BYTES) throw new Error("A line in the agent response exceeds the size limit");
      for (const line of lines) await onValue(JSON.parse(line) as T);
    }
  });
}

async function withResponse<T>(
  args: Pick<Arguments, "get">,
  path: string,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  const socketPath = args.get("socket") ?? DEFAULT_SOCKET;
  let response: IncomingMessage;
  try {
    response = await sendRequest(socketPath, path);
    if (response.statusCode !== 200) throw new Error(await readErrorBody(response));
  } catch (error) {
    throw inputError(`Failed to query the agent at ${socketPath}: ${messageOf(error)}${hintOf(error)}`, error);
  }
  return read(response);
}

/** Returns a remedy to append to a missing-socket or permission error, or "" for other errors. */
function hintOf(error: unknown): string {
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  if (code === "ENOENT" || code === "ECONNREFUSED")
    return ". No agent is listening on this socket. Set --node NAME to reach an agent in a cluster, or set --socket";
  return code === "EACCES" ? ". Run this command as root" : "";
}

function sendRequest(socketPath: string, path: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const call = request({ socketPath, path, agent: false });
    const timer = setTimeout(() => call.destroy(new Error(`no response within ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
    call.on("response", (response) => {
      clearTimeout(timer);
      resolve(response);
    });
    call.on("error", (error) => {
      clearTimeout(timer);
      reject(error);
    });
    call.end();
  });
}

async function readErrorBody(response: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>) text = (text + chunk).slice(0, 500);
  return text.trim();
}
