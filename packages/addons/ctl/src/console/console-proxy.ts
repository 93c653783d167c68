import { hash, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream/promises";
import { messageOf, readAtMost, tryParseJson } from "@bulrush/base";
import { CONSOLE_TOKEN_KEY, ROUTES } from "@bulrush/proto/admin";
import { inputError } from "../errors.ts";

const HOST = "127.0.0.1";
/** Open connections to the local proxy. Further ones are closed at once. */
const MAX_CONNECTIONS = 64;
/** Size of a flow query's body. A larger query is rejected. */
const MAX_QUERY_BYTES = 64 * 1024;
const SIGN_IN_PATH = "/sign-in";
/** Moves the session key from the URL fragment, which browsers never send, to the console's token storage. */
const SIGN_IN_SCRIPT = `sessionStorage.setItem("${CONSOLE_TOKEN_KEY}", location.hash.slice(1)); location.replace("/");`;
/** Response headers that describe the connection to the manager, and are not forwarded (RFC 9110, section 7.6.1). */
const HOP_BY_HOP = new Set(["connection", "keep-alive", "transfer-encoding"]);

/** A way to the manager's console. */
export interface ConsoleSource {
  /** Names the manager in messages. */
  readonly url: string;
  /** Sends a GET, or a POST of `body`, and returns the response, whatever its status. The caller must read it. */
  open(path: string, body?: unknown): Promise<Pick<IncomingMessage, "statusCode" | "headers"> & AsyncIterable<Buffer>>;
}

export interface ConsoleProxy {
  readonly server: Server;
  /** The address that signs a browser tab in. It contains the session key. */
  readonly signInUrl: string;
}

/**
 * Serves the manager's console on loopback. The Kubernetes token stays in this process. The browser gets a random session
 * key instead, which every API request must carry, so other local users and web origins can read no cluster data.
 *
 * @param port 0 selects a free port.
 * @throws CtlError CTL_INPUT if the port is in use.
 */
export async function startConsoleProxy(manager: ConsoleSource, port: number): Promise<ConsoleProxy> {
  const key = randomBytes(32).toString("base64url");
  const server = createServer((request, response) => {
    handle(manager, key, request, response).catch((error: unknown) => {
      if (response.headersSent) response.destroy();
      else sendError(response, 502, messageOf(error));
    });
  });
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.listen(port, HOST), "listening").catch((error: unknown) => {
    throw inputError(`Cannot listen on ${HOST}:${port}: ${messageOf(error)}. Set another --port.`, error);
  });
  return { server, signInUrl: `http://${HOST}:${(server.address() as AddressInfo).port}${SIGN_IN_PATH}#${key}` };
}

async function handle(
  manager: ConsoleSource,
  key: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  // The Host check prevents DNS rebinding.
  if (!/^(?:127\.0\.0\.1|localhost)(?::\d+)?$/.test(request.headers.host ?? ""))
    return sendError(response, 403, "The Host header must be 127.0.0.1 or localhost");
  const { pathname, search } = new URL(request.url ?? "/", `http://${HOST}`);
  const isFlowQuery = request.method === "POST" && pathname === ROUTES.flows.url;
  if (request.method !== "GET" && !isFlowQuery)
    return sendError(response, 405, "The console only sends GET requests and flow queries");
  if (pathname === SIGN_IN_PATH) {
    const policy = `default-src 'none'; script-src 'sha256-${hash("sha256", SIGN_IN_SCRIPT, "base64")}'; frame-ancestors 'none'`;
    response.writeHead(200, { "content-type": "text/html", "content-security-policy": policy });
    response.end(`<!doctype html><title>Bulrush</title><script>${SIGN_IN_SCRIPT}</script>`);
    return;
  }
  const digest = (text = ""): Buffer => hash("sha256", text, "buffer");
  const hasKey = timingSafeEqual(digest(request.headers.authorization), digest(`Bearer ${key}`));
  if (!hasKey && !isStaticFile(pathname))
    return sendError(response, 401, "Open the address that bulrushctl console printed");
  const body = isFlowQuery ? await readQuery(request) : undefined;
  if (isFlowQuery && body === undefined)
    return sendError(response, 400, "The flow query must be JSON of at most 64 KiB");
  const upstream = await manager.open(pathname + search, body);
  const headers = Object.entries(upstream.headers).filter(([name]) => !HOP_BY_HOP.has(name));
  response.writeHead(upstream.statusCode ?? 502, Object.fromEntries(headers));
  await pipeline(upstream, response);
}

/** Returns a request's JSON body, or undefined if it is invalid or too large. */
async function readQuery(request: IncomingMessage): Promise<unknown> {
  const bytes = await readAtMost(request, MAX_QUERY_BYTES);
  return tryParseJson(bytes?.toString() ?? "");
}

/**
 * Accepts plain file names only, so that no other spelling of an API path, such as `/%61pi/`, passes without the key.
 */
function isStaticFile(pathname: string): boolean {
  return (
    pathname === "/" || /^\/(?!api\/)(?:[\w-]+\/)*[\w.-]+\.(?:html|js|css|map|svg|png|ico|woff2|txt)$/i.test(pathname)
  );
}

function sendError(response: ServerResponse, status: number, error: string): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ error }));
}
