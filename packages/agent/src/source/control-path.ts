import { getServers } from "node:dns";
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { isDeepStrictEqual } from "node:util";
import pLimit from "p-limit";
import { type CancelTimer, type Clock, compareStrings, withTimeout } from "@bulrush/base";
import { canConnect } from "@bulrush/base/can-connect";
import type { FelixConfig } from "@bulrush/config";
import {
  changeHostPath,
  type ControlAddress,
  dataplaneConfig,
  type DataplaneHandle,
  readBackends,
  readHostPaths,
} from "@bulrush/dataplane";
import { formatAddress, parseAddress } from "@bulrush/ip";
import type { Logger } from "@bulrush/runtime";
import { parseServerAddresses, type ServerAddress } from "@bulrush/sync-client";
import * as v from "valibot";
import { jsonFileWriter, readJsonFile } from "../state/json-file.ts";
import { SERVERS_FILE } from "../state/state-files.ts";

/** Bounds the servers, and separately the gateways. */
const MAX_ADDRESSES = 256;
/** Clients register before every request or connection. An unchanged list is resolved again only this often. */
const RESOLVE_INTERVAL_MS = 5000;
/** Reading the routing and conntrack tables blocks the thread, so only a new server is traced without delay. */
const TRACE_DELAY_MS = { changed: 1000, unchanged: 30_000 };
/** How long a server has to accept a connection once its address is released. It allows for one lost SYN. */
const ANSWER_TIMEOUT_MS = 2000;
const RESOLVER = "a DNS resolver";

const SERVER = v.object({
  /** The name under which a client registered the server, or the Service in front of it. */
  role: v.string(),
  address: v.string(),
  port: v.number(),
  /** The node that runs the server, if discovery named it. */
  node: v.optional(v.string()),
  /** For a backend, the registered address that the kernel translates to it. */
  service: v.optional(v.string()),
  /** True once the address is known to be outside the pod network. A stale route never changes that. */
  isOutside: v.boolean(),
});
type Server = v.InferOutput<typeof SERVER>;
const SAVED = v.object({ servers: v.array(SERVER), gateways: v.array(v.string()) });

interface ControlPathOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly settings: () => FelixConfig;
  /** Returns whether the source is receiving updates. */
  readonly isConnected: () => boolean;
}

/**
 * Tracks the addresses that the agent needs to receive updates, and passes them to the dataplane, which keeps objects
 * from diverting them. Nothing here comes from the stream.
 *
 *     Typha and datastore clients ──register──┐             ┌─> dataplane
 *     conntrack: a Service's backends ────────┴─> servers ──┼─> StateDir, for the next start
 *                                                  └─ routes ─> gateways
 *
 * Routes change here only before the first dataplane. A server that fails later changes no route.
 */
export class ControlPath {
  readonly #options: ControlPathOptions;
  readonly #save: (value: v.InferOutput<typeof SAVED>) => Promise<void>;
  /** The last registration of each role in this process. */
  readonly #registered = new Map<string, { list: readonly ServerAddress[]; atMs: number; done: Promise<void> }>();
  readonly #releases = pLimit(1);
  #servers: Server[];
  #gateways: string[];
  /** The latest two dataplanes, of which one is active. */
  #dataplanes: Pick<DataplaneHandle, "setInputs">[] = [];
  #published: readonly ControlAddress[] = [];
  #cancelTrace: CancelTimer | undefined;
  #isStopped = false;

  constructor(options: ControlPathOptions) {
    const { StateDir, TyphaAddr } = options.settings();
    const saved = v.parse(v.fallback(SAVED, { servers: [], gateways: [] }), readJsonFile(StateDir, SERVERS_FILE));
    this.#options = options;
    this.#servers = saved.servers.slice(0, MAX_ADDRESSES);
    this.#gateways = saved.gateways.slice(0, MAX_ADDRESSES);
    this.#save = jsonFileWriter(StateDir, SERVERS_FILE, saved, (error) =>
      options.logger.warn("Failed to save the addresses of the agent's servers", { error }),
    );
    // Typha's client resolves its name before it has anything to register.
    const typhas = TyphaAddr === "" ? [] : parseServerAddresses(TyphaAddr);
    if (typhas.some(({ host }) => isIP(host) === 0)) void this.#registerResolvers();
  }

  /** Sends the control addresses to a new dataplane, now and whenever they change. */
  attach(dataplane: Pick<DataplaneHandle, "setInputs">): void {
    if (this.#options.isConnected()) this.#trace();
    this.#publish();
    this.#dataplanes = [...this.#dataplanes.slice(-1), dataplane];
    dataplane.setInputs?.({ controlAddresses: this.#published });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTrace?.();
    await this.#releases(() => {});
  }

  /** Replaces the servers of a role. Resolves when the client may dial them, and never rejects. */
  async onServers(role: string, list: readonly ServerAddress[]): Promise<void> {
    const atMs = this.#options.clock.monotonicMs();
    let last = this.#registered.get(role);
    if (last === undefined || atMs - last.atMs >= RESOLVE_INTERVAL_MS || !isDeepStrictEqual(list, last.list)) {
      const done = this.#register(role, list).catch(this.#warn);
      last = { list, atMs, done };
      this.#registered.set(role, last);
    }
    if (this.#dataplanes.length === 0) await last.done;
  }

  #registerResolvers(): Promise<void> {
    const hosts = getServers().filter((host) => isIP(host) !== 0);
    const resolvers = hosts.map((host) => ({ host, port: 53 }));
    return this.onServers(RESOLVER, resolvers);
  }

  async #register(role: string, list: readonly ServerAddress[]): Promise<void> {
    if (role !== RESOLVER && list.some(({ host }) => isIP(host) === 0)) await this.#registerResolvers();
    const resolved = await Promise.all(list.map((server) => resolveServer(role, server)));
    const listed = resolved.flat();
    const isKept = (server: Server): boolean =>
      server.role !== role || listed.some(({ address }) => address === server.service);
    // During an outage of DNS or of all replicas, the last known servers are the most likely to return.
    const isChanged = listed.length > 0 && this.#replace(isKept, listed);
    if (isChanged) this.#traceAfter(TRACE_DELAY_MS.changed);
    else if (this.#cancelTrace === undefined) this.#traceAfter(TRACE_DELAY_MS.unchanged);
    this.#publish();
    await this.#releases(() => this.#release(role));
  }

  /** Replaces the servers that are not kept. Returns true if one of the added addresses is new. */
  #replace(isKept: (server: Server) => boolean, added: readonly Omit<Server, "isOutside">[]): boolean {
    const known = new Map(this.#servers.map(({ address, isOutside }) => [address, isOutside]));
    // A server that moves stays outside the pod network, even if an object has claimed its new address in advance.
    // Before the first dataplane, the settings may name a different server, so `#release` tests it instead.
    const replaced = this.#dataplanes.length === 0 ? [] : this.#servers.filter((server) => !isKept(server));
    const wasOutside = replaced.length > 0 && replaced.every(({ isOutside }) => isOutside);
    const servers = added.map((server) => ({ ...server, isOutside: known.get(server.address) ?? wasOutside }));
    // A fixed order keeps an unchanged list from being saved and sent again.
    this.#servers = [...this.#servers.filter(isKept), ...servers]
      .slice(0, MAX_ADDRESSES)
      .sort((a, b) => compareStrings(a.address, b.address) || compareStrings(a.role, b.role));
    return added.some(({ address }) => !known.has(address));
  }

  /**
   * Takes a role's servers out of the routes that the previous run left. A server on the pod network needs its route,
   * so a server that is not known to be outside gets the route back unless it answers without it.
   */
  async #release(role: string): Promise<void> {
    const { clock, logger, settings } = this.#options;
    const isStarting = (): boolean => this.#dataplanes.length === 0;
    if (!isStarting() || this.#isStopped || !this.#servers.some((server) => server.role === role)) return;
    const config = dataplaneConfig(settings());
    this.#findBackends();
    const pathTo = readHostPaths(config);
    const servers = new Map(this.#servers.filter((server) => server.role === role).map((each) => [each.address, each]));
    const gateways = [...servers.keys()].flatMap((address) => pathTo(address).gateways);
    const release = async (address: string): Promise<void> => {
      const path = pathTo(address);
      if (path.release.length === 0) return;
      changeHostPath(path.release);
      const server = servers.get(address);
      if (server === undefined || server.isOutside || (await answers(server, clock))) {
        for (const each of this.#servers) each.isOutside ||= each.address === address;
        logger.warn("Removed a route of the previous run that captured the path to a server", { address, role });
      } else if (isStarting()) changeHostPath(path.restore);
    };
    const addresses = [...new Set([...gateways, ...servers.keys()])];
    await Promise.all(addresses.map((address) => release(address).catch(this.#warn)));
    this.#publish();
  }

  /** Traces the servers after a delay, once the source is connected. */
  #traceAfter(delayMs: number): void {
    this.#cancelTrace?.();
    if (this.#isStopped) return;
    this.#cancelTrace = this.#options.clock.after(delayMs, () => {
      if (!this.#options.isConnected()) return this.#traceAfter(TRACE_DELAY_MS.changed);
      this.#cancelTrace = undefined;
      this.#trace();
      this.#publish();
    });
  }

  /** Records the paths to the servers. Call it only while the source is connected, which shows that they work. */
  #trace(): void {
    this.#servers = this.#servers.filter(({ role }) => this.#registered.has(role));
    if (this.#servers.length + this.#gateways.length === 0) return;
    try {
      this.#findBackends();
      const pathTo = readHostPaths(dataplaneConfig(this.#options.settings()));
      const paths = this.#servers.map((server) => ({ ...server, ...pathTo(server.address) }));
      // If one replica is a pod, the route to another may only be missing so far.
      const podRoles = new Set(paths.filter((path) => path.isPodRoute && !path.isOutside).map(({ role }) => role));
      for (const server of this.#servers) server.isOutside ||= !podRoles.has(server.role) || this.#isService(server);
      this.#gateways = [...new Set(paths.flatMap(({ gateways }) => gateways))].sort().slice(0, MAX_ADDRESSES);
    } catch (error) {
      this.#warn(error);
    }
  }

  #findBackends(): void {
    for (const front of this.#servers) {
      const { address: service, role } = front;
      // Discovery names a node only for a replica's own address. A resolver's backends are the cluster's DNS pods.
      if (front.node !== undefined || front.service !== undefined || role === RESOLVER) continue;
      const backends = [...readBackends(service, front.port)].map(([address, port]) => ({
        role,
        address,
        port,
        service,
      }));
      // The entries of an idle client expire, although its backends remain.
      if (backends.length > 0) this.#replace((server) => server.service !== service, backends);
    }
  }

  #isService({ address }: Server): boolean {
    return this.#servers.some(({ service }) => service === address);
  }

  #publish(): void {
    const addresses: ControlAddress[] = [
      ...this.#servers.map((server) => ({
        address: server.address,
        // Any pod's flow can reveal a backend, and clients connect to the Service's address.
        port: server.role === RESOLVER || server.service !== undefined ? undefined : server.port,
        role: server.role,
        acceptsPodRoutes: !server.isOutside && server.node === undefined,
        node: server.node,
        mayBeService: !server.isOutside || server.role === RESOLVER || this.#isService(server),
      })),
      ...this.#gateways.map((address) => ({
        address,
        role: "a gateway",
        acceptsPodRoutes: false,
        mayBeService: false,
      })),
    ];
    void this.#save({ servers: this.#servers, gateways: this.#gateways });
    if (isDeepStrictEqual(addresses, this.#published)) return;
    this.#published = addresses;
    for (const dataplane of this.#dataplanes) dataplane.setInputs?.({ controlAddresses: addresses });
  }

  readonly #warn = (error: unknown): void =>
    this.#options.logger.warn("Failed to access the host's path to a server", { error });
}

/** Returns one entry for each remote address of a server. */
async function resolveServer(
  role: string,
  { host, nodeName, port }: ServerAddress,
): Promise<Omit<Server, "isOutside">[]> {
  const addresses = await remoteAddresses(host);
  return addresses.map((address) => ({ role, address, port, node: nodeName }));
}

/** Returns the canonical addresses of a host, except loopback ones. The client reports a name that does not resolve. */
async function remoteAddresses(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true }).catch(() => []);
  const addresses = found.flatMap(({ address }) => parseAddress(address) ?? []).map(formatAddress);
  return addresses.filter((address) => address !== "::1" && !address.startsWith("127."));
}

function answers({ address: host, port }: Server, clock: Clock): Promise<boolean> {
  return withTimeout(clock, ANSWER_TIMEOUT_MS, (signal) => canConnect({ host, port, signal })).catch(() => false);
}
