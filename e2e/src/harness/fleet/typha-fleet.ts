import type { Socket } from "node:net";
import { type Clock, must } from "@bulrush/base";
import type { ServerAddress, TLSMaterial } from "@bulrush/sync-client";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { startTestTypha, type TestTypha } from "@bulrush/typha/testing";
import { issueSyncTls, SERVER_NAME, typhaTlsEnv } from "../tls.ts";
import { connectBadPeer, type Misbehavior } from "./bad-peer.ts";
import { FleetClient } from "./fleet-client.ts";
import type { FleetStore, StoreLink } from "./fleet-store.ts";

/** Number of clients that start at the same time. */
const CLIENT_BATCH_SIZE = 20;

/** One of the Typha replicas that run in the test process. */
interface Member {
  readonly index: number;
  /** The proxy that clients connect to. Its port stays the same across Typha restarts. */
  readonly proxy: FaultProxy;
  instance: (TestTypha & { readonly link: StoreLink }) | undefined;
}

export interface TyphaFleetOptions {
  /** The datastore that all Typhas read. The caller stops it. */
  readonly store: FleetStore;
  readonly clock: Clock;
  readonly random: () => number;
  /** Environment variables for every Typha, in addition to the TLS settings. */
  readonly settings?: Readonly<Record<string, string>>;
}

/**
 * Runs several Typhas and their clients in one process, with a shared datastore and mutual TLS over real sockets.
 *
 * ```
 *   FleetStore --StoreLink--> Typha 0, 1, 2 <--FaultProxy-- mTLS -- FleetClient 0 .. n, bad peers
 * ```
 */
export class TyphaFleet {
  readonly clients: FleetClient[] = [];
  readonly #options: TyphaFleetOptions;
  readonly #tls = issueSyncTls();
  readonly #clientTls: TLSMaterial;
  readonly #members: Member[] = [];
  readonly #badPeers: Socket[] = [];

  constructor(options: TyphaFleetOptions) {
    this.#options = options;
    const { ca, cert, key } = this.#tls.client;
    this.#clientTls = { ca, cert, key, serverCN: SERVER_NAME };
  }

  /** Starts the Typha at `index`, or restarts it after `stopTypha()`. Resolves once it is listening. */
  async startTypha(index: number): Promise<void> {
    const { clock, random } = this.#options;
    const member = this.#members[index] ?? { index, proxy: await FaultProxy.start(), instance: undefined };
    this.#members[index] = member;
    const link = await this.#options.store.link();
    const env = {
      ...typhaTlsEnv(this.#tls.server),
      TYPHA_SHUTDOWNTIMEOUTSECS: "10",
      TYPHA_SHUTDOWNCONNECTIONDROPINTERVALMAXSECS: "0.05",
      ...this.#options.settings,
    };
    const dependencies = { clock, random, openDatastore: () => link.open(), serverName: `typha-${index}` };
    member.instance = { ...(await startTestTypha(dependencies, env)), link };
    member.proxy.targetPort = member.instance.port;
  }

  /** Stops a Typha. `drain` acts like SIGTERM; `kill` resets client connections first to simulate SIGKILL. */
  async stopTypha(index: number, mode: "drain" | "kill" = "drain"): Promise<void> {
    const member = this.#member(index);
    const instance = must(member.instance, "a running Typha");
    if (mode === "kill") {
      member.proxy.targetPort = undefined;
      member.proxy.resetConnections();
    }
    await instance.typha.stop();
    instance.link.close();
    member.proxy.targetPort = undefined;
    member.instance = undefined;
  }

  /** Returns a Typha's readiness and health report. */
  health(index: number): { readonly ready: boolean; readonly text: string } {
    return must(this.#member(index).instance, "a running Typha").health.summary();
  }

  /** Silently drops all traffic on a Typha's open client connections. */
  blackHole(index: number): void {
    this.#member(index).proxy.stallConnections();
  }

  /** Opens a misbehaving connection to a Typha. `stop()` closes it. */
  addBadPeer(index: number, misbehavior: Misbehavior): void {
    const name = `bad-${this.#badPeers.length}`;
    this.#badPeers.push(connectBadPeer(misbehavior, this.#member(index).proxy.port, this.#clientTls, name));
  }

  link(index: number): StoreLink {
    return must(this.#member(index).instance, "a running Typha").link;
  }

  /** Returns the index of the Typha that a client is connected to, or undefined if the client is disconnected. */
  serverOf(client: FleetClient): number | undefined {
    const { phase, server } = client.client.state();
    if (phase !== "streaming" && phase !== "snapshot") return undefined;
    return this.#members.findIndex(({ proxy }) => proxy.port === server?.port);
  }

  /**
   * Starts `count` clients in batches, because clients and servers share one event loop.
   *
   * @throws Error if a batch is not in sync within `waitMs`.
   */
  async addClients(count: number, waitMs: number): Promise<void> {
    const last = this.clients.length + count;
    while (this.clients.length < last) {
      const batch = Array.from({ length: Math.min(CLIENT_BATCH_SIZE, last - this.clients.length) }, () =>
        this.#addClient(),
      );
      await waitFor("new clients are in sync", () => batch.every(({ isInSync }) => isInSync), { timeoutMs: waitMs });
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.clients.map(({ client }) => client.stop()));
    for (const socket of this.#badPeers) socket.destroy();
    for (const { index, instance } of this.#members) if (instance !== undefined) await this.stopTypha(index);
    for (const { proxy } of this.#members) proxy.close();
  }

  #addClient(): FleetClient {
    const client = new FleetClient({
      name: `node-${this.clients.length}`,
      servers: () => this.#addresses(),
      tls: this.#clientTls,
      clock: this.#options.clock,
      random: this.#options.random,
      exists: (path) => this.#exists(path),
    });
    this.clients.push(client);
    return client;
  }

  #exists(path: string): boolean {
    const name = path.split("/").at(-1) ?? "";
    return path.includes("/netset/") && this.#options.store.has(name);
  }

  #addresses(): readonly ServerAddress[] {
    return this.#members
      .filter(({ instance }) => instance !== undefined)
      .map(({ proxy }) => ({
        host: "127.0.0.1",
        port: proxy.port,
      }));
  }

  #member(index: number): Member {
    return must(this.#members[index], "a member of the fleet");
  }
}
