import { getServers } from "node:dns";
import { isIP } from "node:net";
import { isDeepStrictEqual } from "node:util";
import type { CancelTimer, Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import {
  bypassOwnRoutes,
  type ControlAddress,
  dataplaneConfig,
  type DataplaneHandle,
  readDestinations,
  readHostPaths,
} from "@bulrush/dataplane";
import type { Logger } from "@bulrush/service";
import { parseServerAddress, type ServerAddress } from "@bulrush/sync-client";
import * as v from "valibot";
import { jsonFileWriter, readJsonFile } from "../state/json-file.ts";
import { SERVERS_FILE } from "../state/state-files.ts";
import { type ConnectionEvents, remoteAddress, watchConnections } from "./watch-connections.ts";

/** Bounds the servers, and separately the gateways. */
const MAX_ADDRESSES = 256;
/** Connections to a server must fail this often, and for this long, before the agent tries another path. */
const PATIENCE = { failures: 2, ms: 10_000 };
/** How long another path is tried if the server is not dialed again. */
const TRIAL_MS = 60_000;
/** Reading the routing and conntrack tables blocks the thread, so it is not repeated for every API request. */
const TRACE_INTERVAL_MS = 60_000;

interface Server {
  readonly address: string;
  /** The port that the agent dials, which tells Typha, the API server and etcd apart. */
  port: number;
  acceptsPodRoutes: boolean;
  /** The type of server, as observed from connections. A host is outside the pod network. */
  kind: "unknown" | "host" | "pod" | "service";
  /** True while discovery lists the address as a Typha replica. */
  isListed: boolean;
  node?: string | undefined;
}

/** `bulrush-bgp` also reads each server's `address` and `kind` from this file. */
const SAVED: v.GenericSchema<{ servers: Server[]; gateways: string[] }> = v.object({
  servers: v.array(
    v.object({
      address: v.string(),
      port: v.number(),
      acceptsPodRoutes: v.boolean(),
      kind: v.picklist(["unknown", "host", "pod", "service"]),
      isListed: v.boolean(),
      node: v.optional(v.string()),
    }),
  ),
  gateways: v.array(v.string()),
});

/** The state of a server that does not outlast the process. */
interface Activity {
  open: number;
  tracedAtMs: number;
  failing?: { readonly sinceMs: number; count: number } | undefined;
  /** The number of other paths that were tried since the last connection. */
  rounds: number;
  trial?: (Trial & { readonly cancel: CancelTimer }) | undefined;
}

/** Another path to an unreachable server, which is kept only if a connection works. */
interface Trial {
  readonly acceptsPodRoutes?: boolean | undefined;
  /** Addresses behind a Service that are protected meanwhile. */
  readonly backends?: readonly string[];
  /** Restores the routes that were bypassed. */
  readonly undo?: (() => void) | undefined;
}

/** Access to the host's routing and conntrack tables. */
export interface HostPaths {
  readonly readHostPaths: typeof readHostPaths;
  readonly readDestinations: typeof readDestinations;
  readonly bypassOwnRoutes: typeof bypassOwnRoutes;
}

export const hostPaths: HostPaths = { readHostPaths, readDestinations, bypassOwnRoutes };

interface ControlPathOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly settings: () => FelixConfig;
  readonly host: HostPaths;
}

/**
 * Tracks the addresses that the agent needs to receive updates, and passes them to the dataplane, which keeps objects
 * from diverting them. Nothing here comes from the stream.
 *
 *     Typha discovery ─────────────┐                 ┌─> dataplane
 *     the agent's sockets ─────────┼─> servers ──────┼─> StateDir, for the next start
 *     conntrack: behind a Service ─┘      └─ routes ─┴─ gateways
 *
 * A server counts as a pod if a connection to it has worked through a route into the pod network. While connections to
 * a server fail, the agent alternates between the paths that could be right, and keeps the one that works. Before it
 * has a dataplane, the alternative is to bypass the routes of its previous run.
 */
export class ControlPath implements ConnectionEvents {
  readonly #options: ControlPathOptions;
  readonly #servers: Map<string, Server>;
  readonly #activity = new WeakMap<Server, Activity>();
  readonly #save: (value: v.InferOutput<typeof SAVED>) => Promise<void>;
  readonly #unwatch: () => void;
  #gateways: string[];
  #usesDns: boolean;
  /** The latest two dataplanes, of which one is active. */
  #dataplanes: Pick<DataplaneHandle, "setControlAddresses">[] = [];
  #published: readonly ControlAddress[] = [];

  constructor(options: ControlPathOptions) {
    const { StateDir, TyphaAddr } = options.settings();
    const saved = v.parse(v.fallback(SAVED, { servers: [], gateways: [] }), readJsonFile(StateDir, SERVERS_FILE));
    this.#options = options;
    this.#servers = new Map(saved.servers.slice(0, MAX_ADDRESSES).map((server) => [server.address, server]));
    this.#gateways = saved.gateways.slice(0, MAX_ADDRESSES);
    this.#usesDns = TyphaAddr !== "" && isIP(parseServerAddress(TyphaAddr).host) === 0;
    this.#save = jsonFileWriter(StateDir, SERVERS_FILE, saved, (error) =>
      options.logger.warn("Failed to save the addresses of the agent's servers", { error }),
    );
    this.#unwatch = watchConnections(this);
  }

  /** Sends the control addresses to a new dataplane, now and whenever they change. */
  attach(dataplane: Pick<DataplaneHandle, "setControlAddresses">): void {
    this.#publish();
    this.#dataplanes = [...this.#dataplanes.slice(-1), dataplane];
    dataplane.setControlAddresses?.(this.#published);
  }

  stop(): void {
    this.#unwatch();
    for (const server of this.#servers.values()) this.#endTrial(server);
  }

  onServers(listed: readonly ServerAddress[]): void {
    const before = [...this.#servers.values()].filter(({ isListed }) => isListed);
    for (const server of before) server.isListed = false;
    for (const { host, nodeName, port } of listed) {
      const address = remoteAddress(host);
      if (address !== undefined) Object.assign(this.#server(address, port), { isListed: true, node: nodeName });
    }
    for (const server of before) this.#forgetIfUnused(server);
    this.#publish();
  }

  onLookup(): void {
    this.#usesDns = true;
  }

  onAttempt(address: string, port: number): void {
    this.#server(address, port);
    this.#publish();
  }

  onFailure(address: string, port: number): void {
    const server = this.#servers.get(address);
    if (server === undefined || this.#activityOf(server).open > 0) return;
    const nowMs = this.#options.clock.monotonicMs();
    const failing = (this.#activityOf(server).failing ??= { sinceMs: nowMs, count: 0 });
    if (++failing.count < PATIENCE.failures || nowMs - failing.sinceMs < PATIENCE.ms) return;
    this.#activityOf(server).failing = undefined;
    this.#guard(() => this.#tryAnotherPath(server, port));
    this.#publish();
  }

  onConnect(address: string, port: number, localPort: number): () => void {
    const server = this.#server(address, port);
    const activity = this.#activityOf(server);
    const nowMs = this.#options.clock.monotonicMs();
    const isRecent = activity.rounds === 0 && nowMs - activity.tracedAtMs < TRACE_INTERVAL_MS;
    activity.open++;
    if (!isRecent) this.#guard(() => this.#confirm(server, port, localPort));
    Object.assign(activity, { failing: undefined, rounds: 0, ...(!isRecent && { tracedAtMs: nowMs }) });
    this.#publish();
    return () => void activity.open--;
  }

  /** Records the path of a connection that worked, and forgets the servers that it replaces. */
  #confirm(dialed: Server, port: number, localPort: number): void {
    const destinations = this.#destinations(dialed, port);
    const address = destinations.get(localPort) ?? dialed.address;
    const isPodRoute = this.#readPaths(address);
    const { trial } = this.#activityOf(dialed);
    const isPod = isPodRoute && trial?.undo === undefined;
    // The path stays as it is, so the trial must not be undone.
    trial?.cancel();
    this.#activityOf(dialed).trial = undefined;
    const server = this.#server(address, port);
    // A host stays one even if a stale route happens to deliver its packets.
    if (server.kind !== "host") server.kind = isPod ? "pod" : "host";
    server.acceptsPodRoutes = server.kind === "pod" && server.node === undefined;
    if (server !== dialed) Object.assign(dialed, { kind: "service", acceptsPodRoutes: false });
    const used = new Set([address, dialed.address, ...destinations.values()]);
    for (const other of this.#servers.values())
      if (other.port === port && !used.has(other.address)) this.#forgetIfUnused(other);
    for (const other of used) this.#server(other, port);
  }

  #tryAnotherPath(server: Server, port: number): void {
    const { clock, host, logger, settings } = this.#options;
    const { address } = server;
    const activity = this.#activityOf(server);
    const wasBypassed = activity.trial?.undo !== undefined;
    this.#endTrial(server);
    this.#readPaths(address);
    const backends = [...new Set(this.#destinations(server, port).values())].filter((other) => other !== address);
    const round = activity.rounds++;
    let trial: Trial = {};
    if (this.#dataplanes.length > 0) {
      const trials: Trial[] = backends.length > 0 ? [{ backends: backends.slice(0, MAX_ADDRESSES) }] : [];
      const mayBePod = (server.kind === "unknown" || server.kind === "pod") && server.node === undefined;
      if (mayBePod || server.acceptsPodRoutes) trials.push({ acceptsPodRoutes: !server.acceptsPodRoutes });
      trial = trials[round % (trials.length + 1)] ?? {};
    } else if (!wasBypassed)
      trial = { undo: host.bypassOwnRoutes([address, ...backends, ...this.#gateways], dataplaneConfig(settings())) };
    const { acceptsPodRoutes } = trial;
    if ((acceptsPodRoutes ?? trial.backends ?? trial.undo) === undefined) return;
    logger.info("Trying another path to an unreachable server", { address, port, acceptsPodRoutes, backends });
    const cancel = clock.after(TRIAL_MS, () => {
      this.#endTrial(server);
      this.#publish();
    });
    activity.trial = { ...trial, cancel };
  }

  #endTrial(server: Server): void {
    const { trial } = this.#activityOf(server);
    this.#activityOf(server).trial = undefined;
    trial?.cancel();
    // Once there is a dataplane, it owns the routes.
    if (this.#dataplanes.length === 0) this.#guard(() => trial?.undo?.());
  }

  /** Updates the gateways toward all servers. Returns whether the route to `address` leads into the pod network. */
  #readPaths(address: string): boolean {
    const { host, settings } = this.#options;
    const paths = host.readHostPaths([address, ...this.#servers.keys()], dataplaneConfig(settings()));
    const gateways = new Set([...paths.values()].flatMap((path) => path.gateways));
    this.#gateways = [...gateways].sort().slice(0, MAX_ADDRESSES);
    return paths.get(address)?.isPodRoute === true;
  }

  #destinations({ address }: Server, port: number): ReadonlyMap<number, string> {
    const { host, settings } = this.#options;
    return this.#guard(() => host.readDestinations(address, port, dataplaneConfig(settings()))) ?? new Map();
  }

  /** Returns the server with an address. A new one is assumed to be a pod if another on its port is. */
  #server(address: string, port: number): Server {
    let server = this.#servers.get(address);
    if (server !== undefined) return server;
    const isPod = this.#servers.values().some((other) => other.port === port && other.acceptsPodRoutes);
    server = { address, port, acceptsPodRoutes: isPod, kind: "unknown", isListed: false };
    if (this.#servers.size < MAX_ADDRESSES) this.#servers.set(address, server);
    return server;
  }

  #activityOf(server: Server): Activity {
    const activity = this.#activity.get(server) ?? { open: 0, tracedAtMs: -Infinity, rounds: 0 };
    this.#activity.set(server, activity);
    return activity;
  }

  #forgetIfUnused(server: Server): void {
    if (server.isListed || this.#activityOf(server).open > 0) return;
    this.#endTrial(server);
    this.#servers.delete(server.address);
  }

  #publish(): void {
    const servers = [...this.#servers.values()];
    const resolvers = this.#usesDns ? getServers().flatMap((text) => remoteAddress(text) ?? []) : [];
    const backends = servers.flatMap((server) => this.#activityOf(server).trial?.backends ?? []);
    const others = (list: readonly string[], role: string, mayBeService = false): ControlAddress[] =>
      list.map((address) => ({ address, role, acceptsPodRoutes: false, mayBeService }));
    const addresses: ControlAddress[] = [
      ...servers.map((server) => ({
        address: server.address,
        role: server.isListed ? "Typha" : `the agent's server on port ${server.port}`,
        acceptsPodRoutes: this.#activityOf(server).trial?.acceptsPodRoutes ?? server.acceptsPodRoutes,
        node: server.node,
        mayBeService: server.kind !== "host",
      })),
      ...others(backends, "a server behind a Service"),
      ...others(this.#gateways, "a gateway"),
      ...others(resolvers, "a DNS resolver", true),
    ];
    void this.#save({ servers, gateways: this.#gateways });
    if (isDeepStrictEqual(addresses, this.#published)) return;
    this.#published = addresses;
    for (const dataplane of this.#dataplanes) dataplane.setControlAddresses?.(addresses);
  }

  /** Socket events must not throw, and the agent works without these facts. */
  #guard<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.#options.logger.warn("Failed to access the host's path to a server", { error });
      return undefined;
    }
  }
}
