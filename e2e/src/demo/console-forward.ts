import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Forwards the Typha console through a Unix socket, because the host cannot reach the demo's network namespace.
 * ```
 *   browser ──> localhost:9097 ──> Unix socket ──> Typha's admin port
 *               host network                       demo network
 * ```
 */
const PREFERRED_PORT = 9097;
const SOCKET_ENV = "BULRUSH_DEMO_CONSOLE_SOCKET";
const URL_ENV = "BULRUSH_DEMO_CONSOLE";

/** Returns the console's URL on the host, or undefined if forwarding is not enabled. */
export function consoleUrl(): string | undefined {
  return process.env[URL_ENV];
}

/**
 * Starts a TCP relay that exposes the demo's web console on localhost:9097, or on a free port if that fails. The relay
 * forwards to a Unix socket. The demo process gets the socket path and the URL from environment variables. Returns a
 * function that stops the relay.
 */
export async function startHostRelay(): Promise<() => void> {
  const directory = mkdtempSync(join(tmpdir(), "bulrush-console-"));
  const path = join(directory, "console.sock");
  const server = createServer((socket) => relay(socket, connect(path)));
  const port = await listen(server, PREFERRED_PORT).catch(() => listen(server, 0));
  process.env[SOCKET_ENV] = path;
  process.env[URL_ENV] = `http://localhost:${port}/`;
  return () => {
    server.close();
    rmSync(directory, { recursive: true, force: true });
  };
}

/**
 * Forwards the web console's Unix socket to `port` in the demo's network namespace. Does nothing if forwarding is not
 * enabled.
 */
export function startLabRelay(port: number): void {
  const path = process.env[SOCKET_ENV];
  if (path === undefined) return;
  createServer((socket) => relay(socket, connect({ port, host: "127.0.0.1" })))
    .listen(path)
    .unref();
}

function listen(server: Server, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ port, host: "127.0.0.1" }, () => {
      server.off("error", reject);
      server.unref();
      resolve((server.address() as AddressInfo).port);
    });
  });
}

/** Pipes two sockets to each other and destroys both when either closes. */
function relay(a: Socket, b: Socket): void {
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    from.pipe(to);
    from.on("error", () => to.destroy());
    from.on("close", () => to.destroy());
    from.unref();
  }
}
