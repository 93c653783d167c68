import { once } from "node:events";
import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { dirname } from "node:path";
import { type Clock, messageOf, sleep } from "@bulrush/base";
import { canConnect } from "@bulrush/base/can-connect";
import { FairPool } from "../fair-pool.ts";
import type { Logger } from "../log/logger.ts";
import { createHttpsServer, type HttpTlsOptions } from "./tls.ts";

interface ServerOptions {
  /** Identifies the server in the log. */
  readonly name: string;
  readonly handler: RequestListener;
  /** TLS settings. Without them, the server uses plain HTTP. */
  readonly tls?: HttpTlsOptions | undefined;
  /** Limit on concurrent connections. Defaults to 64. */
  readonly maxConnections?: number;
  /** How long an idle connection stays open. Defaults to 5 s. */
  readonly keepAliveMs?: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface TcpAddress {
  /** The address to listen on, or "" for all addresses. */
  readonly host: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
}

/** A running server. The caller must close it. */
export interface HttpServerHandle<Address = AddressInfo> {
  /** Resolves once the server listens. Never rejects: failures are logged and retried every second. */
  readonly listening: Promise<Address>;
  /** Stops listening or retrying, and closes all connections. */
  close(): Promise<void>;
}

const RETRY_MS = 1000;
/** Default limit on open connections. Beyond it, a TCP server closes an old one and a Unix socket the new one. */
const MAX_CONNECTIONS = 64;
/**
 * Maximum number of pipelined HTTP requests per connection. Node.js starts them all at once, so one packet could
 * otherwise queue thousands of responses.
 */
const MAX_PIPELINED_REQUESTS = 4;
/**
 * Milliseconds for a client's TLS handshake, headers and whole request. A slower client is disconnected, but Node.js
 * checks the last two only every 30 s.
 */
const TIMEOUTS = { handshakeTimeout: 10_000, headersTimeout: 10_000, requestTimeout: 10_000 };

/** Serves HTTP or HTTPS on a TCP port. */
export function serveHttp(options: ServerOptions & TcpAddress): HttpServerHandle {
  // Bind localhost as 127.0.0.1. The name may resolve to ::1 only, and some health probes connect only over IPv4.
  const host = options.host === "localhost" ? "127.0.0.1" : options.host;
  return serve(options, async (server) => {
    shareConnections(server, options.maxConnections ?? MAX_CONNECTIONS);
    await once(server.listen({ port: options.port, ...(host !== "" && { host }) }), "listening");
    const address = server.address() as AddressInfo;
    options.logger.info("Listening", { server: options.name, address: address.address, port: address.port });
    return address;
  });
}

/** Serves HTTP on a Unix socket that only its owner can open. Replaces a socket left behind by a dead process. */
export function serveUnixSocket(path: string, options: ServerOptions): HttpServerHandle<string> {
  return serve(options, async (server) => {
    server.maxConnections = options.maxConnections ?? MAX_CONNECTIONS;
    mkdirSync(dirname(path), { recursive: true });
    if (await canConnect({ path })) throw new Error(`Another process is listening on ${path}`);
    rmSync(path, { force: true });
    await once(server.listen(path), "listening");
    chmodSync(path, 0o600);
    return path;
  });
}

function serve<Address>(options: ServerOptions, bind: (server: Server) => Promise<Address>): HttpServerHandle<Address> {
  const { tls, clock } = options;
  const timeouts = { ...TIMEOUTS, keepAliveTimeout: options.keepAliveMs ?? 5000 };
  const handler = limitPipelining(options.handler);
  const logger = options.logger.child({ server: options.name });
  const listening = Promise.withResolvers<Address>();
  const closing = new AbortController();

  async function listenWithRetry(): Promise<Server | undefined> {
    let lastFailure: string | undefined;
    while (!closing.signal.aborted) {
      let server: Server | undefined;
      try {
        server =
          tls === undefined ? createServer(timeouts, handler) : createHttpsServer(timeouts, tls, handler, logger);
        listening.resolve(await bind(server));
        return server.on("error", (error) => logger.warn("Failed to accept a connection", { error }));
      } catch (error) {
        server?.close();
        if (messageOf(error) !== lastFailure) logger.warn("Failed to listen for HTTP requests; retrying", { error });
        lastFailure = messageOf(error);
        await sleep(clock, RETRY_MS, closing.signal).catch(() => {});
      }
    }
    return undefined;
  }

  const started = listenWithRetry();
  return {
    listening: listening.promise,
    async close() {
      closing.abort();
      const server = await started;
      // close() releases the address immediately. Do not await the close event, which waits for stalled TLS handshakes.
      server?.close();
      server?.closeAllConnections();
    },
  };
}

/**
 * Limits a server's open connections. At the limit, closes the oldest connection of the client address that has the
 * most connections.
 */
function shareConnections(server: Server, capacity: number): void {
  const pool = new FairPool<Socket>(capacity);
  server.on("connection", (socket) => {
    socket.once("close", () => pool.delete(socket));
    pool.add(socket.remoteAddress ?? "", socket)?.destroy();
  });
  // Loopback clients share an address. Count busy connections separately, so that idle ones do not evict them.
  server.prependListener("request", ({ socket }, response) => {
    const address = socket.remoteAddress ?? "";
    const moveTo = (peer: string): void => {
      if (pool.delete(socket)) pool.add(peer, socket);
    };
    moveTo(`${address} busy`);
    response.once("close", () => moveTo(address));
  });
}

function limitPipelining(handler: RequestListener): RequestListener {
  const inFlight = new WeakMap<Socket, number>();
  return (request, response) => {
    const { socket } = request;
    const count = inFlight.get(socket) ?? 0;
    if (count >= MAX_PIPELINED_REQUESTS) socket.destroy();
    if (socket.destroyed) return;
    inFlight.set(socket, count + 1);
    response.once("close", () => inFlight.set(socket, (inFlight.get(socket) ?? 1) - 1));
    handler(request, response);
  };
}
