import { mkdtempSync, rmSync } from "node:fs";
import type { AddressInfo, NetConnectOpts } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MANAGER_PORT } from "../harness/manager.ts";
import { startRelay } from "./relay.ts";

/**
 * Forwards the manager's console through a Unix socket, because the host cannot reach the demo's network namespace.
 * ```
 *   browser ──> localhost:9087 ──> Unix socket ──> the manager's API
 *               host network                       demo network
 * ```
 */
const SOCKET_ENV = "BULRUSH_DEMO_CONSOLE_SOCKET";
const URL_ENV = "BULRUSH_DEMO_CONSOLE";

/** Returns the console's URL on the host, or undefined if forwarding is not enabled. */
export function consoleUrl(): string | undefined {
  return process.env[URL_ENV];
}

/**
 * Listens on localhost:9087, or on a free port if that fails, and forwards to the Unix socket. Passes the socket's path
 * and the URL to the demo in environment variables. Returns a function that stops the relay.
 */
export async function startHostRelay(): Promise<() => void> {
  const directory = mkdtempSync(join(tmpdir(), "bulrush-console-"));
  const path = join(directory, "console.sock");
  const listen = (port: number) => startRelay({ port, host: "127.0.0.1" }, () => ({ path }));
  const server = await listen(MANAGER_PORT).catch(() => listen(0));
  process.env[SOCKET_ENV] = path;
  process.env[URL_ENV] = `http://localhost:${(server.address() as AddressInfo).port}/`;
  return () => {
    server.close();
    rmSync(directory, { recursive: true, force: true });
  };
}

/** Forwards the Unix socket to `target`. Does nothing if forwarding is not enabled. */
export async function startDemoRelay(target: NetConnectOpts): Promise<void> {
  const path = process.env[SOCKET_ENV];
  if (path !== undefined) await startRelay({ path }, () => target);
}
