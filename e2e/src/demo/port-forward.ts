/**
 * Forwards the APIs of the demo through Unix sockets, because the host cannot reach the demo's network namespace. The
 * host's ports are the ones on which `bulrushctl` looks for a local Typha and manager, so it needs no flags.
 * ```
 *   browser, bulrushctl ──> localhost:9087 ──> Unix socket ──> the manager's API and console
 *            bulrushctl ──> localhost:9097 ──> Unix socket ──> the admin API of a running Typha
 *                           host network                       demo network
 * ```
 */
import { mkdtempSync, rmSync } from "node:fs";
import type { AddressInfo, NetConnectOpts, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ADMIN_PORT } from "../harness/lab/layout.ts";
import { MANAGER_PORT } from "../harness/manager.ts";
import { startRelay } from "./relay.ts";

/** Passes the {@link Forwards} to the process in the demo's namespaces. */
const FORWARDS_VARIABLE = "BULRUSH_DEMO_FORWARDS";

interface Forward {
  readonly socketPath: string;
  readonly hostPort: number;
}

export interface Forwards {
  readonly manager: Forward;
  readonly typha: Forward;
}

/** Returns the forwards that {@link listenOnHost} has started, or undefined if there are none. */
export function readForwards(): Forwards | undefined {
  const text = process.env[FORWARDS_VARIABLE];
  return text === undefined ? undefined : (JSON.parse(text) as Forwards);
}

/** Listens on the default ports, or on free ones if those are in use. Returns a function that stops listening. */
export async function listenOnHost(): Promise<() => void> {
  const directory = mkdtempSync(join(tmpdir(), "bulrush-forward-"));
  const servers: Server[] = [];
  const forward = async (defaultPort: number): Promise<Forward> => {
    const socketPath = join(directory, `${defaultPort}.sock`);
    const listen = (port: number): Promise<Server> =>
      startRelay({ port, host: "127.0.0.1" }, () => ({ path: socketPath }));
    const server = await listen(defaultPort).catch(() => listen(0));
    servers.push(server);
    return { socketPath, hostPort: (server.address() as AddressInfo).port };
  };
  const forwards: Forwards = { manager: await forward(MANAGER_PORT), typha: await forward(ADMIN_PORT) };
  process.env[FORWARDS_VARIABLE] = JSON.stringify(forwards);
  return () => {
    for (const server of servers) server.close();
    rmSync(directory, { recursive: true, force: true });
  };
}

/** Connects the demo's end of a forward to the address that `target` returns for each connection. */
export async function listenInDemo({ socketPath }: Forward, target: () => NetConnectOpts | undefined): Promise<void> {
  await startRelay({ path: socketPath }, target);
}

/** Returns the shell command that points `bulrushctl` to the forwards, or undefined if they have the default ports. */
export function exportPortsCommand({ manager, typha }: Forwards): string | undefined {
  if (manager.hostPort === MANAGER_PORT && typha.hostPort === ADMIN_PORT) return undefined;
  return `export MANAGER_ADMINPORT=${manager.hostPort} TYPHA_ADMINPORT=${typha.hostPort}`;
}
