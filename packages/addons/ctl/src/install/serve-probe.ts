import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { connect, createServer, isIP } from "node:net";
import { hasCode, messageOf } from "@bulrush/base";
import type { Command } from "../cli/command.ts";
import { inputError } from "../errors.ts";

/** TCP ports of a probe pod. The chart's test policies name `allowed` and `denied`; `api` is on loopback. */
export const PROBE_PORTS = { api: 8079, allowed: 8080, denied: 8081 } as const;
/** Time for a probe's TCP connection to open, after which the attempt is abandoned. */
const CONNECT_TIMEOUT_MS = 1000;

/** The response to `GET /ADDRESS`: for each port of that address, "connected" or the reason for the failure. */
export type ProbeResult = Readonly<Record<"allowed" | "denied", string>>;

export const serveProbe: Command = {
  usage: ["serve-probe"],
  description: [
    `Accept connections on TCP ports ${PROBE_PORTS.allowed} and ${PROBE_PORTS.denied}, and connect to these ports of another pod when \`status --probe\` requests it through a port forward. Runs until it is stopped. The probe pods of \`helm test\` run this command.`,
  ],
  options: [],
  examples: [{ description: "Run in a probe pod", command: "bulrushctl serve-probe" }],
  run,
};

async function run(): Promise<number> {
  const targets = [PROBE_PORTS.allowed, PROBE_PORTS.denied].map((port) =>
    createServer((socket) => socket.destroy()).listen(port),
  );
  const api = createHttpServer(async ({ url = "" }, response) => {
    const host = url.slice(1);
    if (isIP(host) === 0) return void response.writeHead(400).end("Expected /ADDRESS");
    const [allowed, denied] = await Promise.all([dial(host, PROBE_PORTS.allowed), dial(host, PROBE_PORTS.denied)]);
    response.end(JSON.stringify({ allowed, denied } satisfies ProbeResult));
  }).listen(PROBE_PORTS.api, "127.0.0.1");
  const servers = [...targets, api];
  const [error] = await Promise.race(servers.map((server) => once(server, "error")));
  for (const server of servers) server.close();
  throw inputError(`Cannot serve the probe: ${messageOf(error)}`, error);
}

async function dial(host: string, port: number): Promise<string> {
  const socket = connect(port, host).on("error", () => {});
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
    return "connected";
  } catch (error) {
    return hasCode(error, "ABORT_ERR") ? "timed out" : messageOf(error);
  } finally {
    socket.destroy();
  }
}
