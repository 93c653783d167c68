import type { Socket } from "node:net";
import { type Clock, must } from "@bulrush/base";
import type { ServerAddress, TLSMaterial } from "@bulrush/sync-client";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { startTestTypha, type TestTypha } from "@bulrush/typha/testing";
import { issueSyncTls, SERVER_NAME, typhaTlsEnv } from "../tls.ts";
import { badPeer, type BadWay } from "./bad-peer.ts";
import { FleetClient } from "./fleet-client.ts";
import type { FleetStore, StoreLink } from "./fleet-store.ts";

/** Clients that begin together. */
const GROUP = 20;

/** One Typha of the fleet. */
interface Member {
  readonly index: number;
  /** What clients dial, from life to life. */
  readonly gate: FaultProxy;
  life: (TestTypha & { readonly link: StoreLink }) | undefined;
}

export interface TyphaFleetOptions {
  /** What all of them read. The caller ends it. */
  readonly store: FleetStore;
  readonly clock: Clock;
  readonly random: () => number;
  /** Settings of every Typha beside those of TLS, by environment variable. */
  readonly settings?: Readonly<Record<string, string>>;
}

/**
 * Some whole Typhas on one store, with mutual TLS on real sockets, and many clients of theirs; all in one process.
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

  /** Starts a Typha: a new one, or another life of an old one. Resolves once it listens. */
  async startTypha(index: number): Promise<void> {
    const { clock, random } = this.#options;
    const member = this.#members[index] ?? { index, gate: await FaultProxy.start(), life: undefined };
    this.#members[index] = member;
    const link = await this.#options.store.link();
    const env = {
      ...typhaTlsEnv(this.#tls.server),
      TYPHA_SHUTDOWNTIMEOUTSECS: "10",
      TYPHA_SHUTDOWNCONNECTIONDROPINTERVALMAXSECS: "0.05",
      ...this.#options.settings,
    };
    const dependencies = { clock, random, openDatastore: () => link.open(), serverName: `typha-${index}` };
    member.life = { ...(await startTestTypha(dependencies, env)), link };
    member.gate.targetPort = member.life.port;
  }

  /** Ends a Typha as SIGTERM does, or as its clients see a SIGKILL. */
  async stopTypha(index: number, how: "drain" | "kill" = "drain"): Promise<void> {
    const member = this.#member(index);
    const life = must(member.life, "a running Typha");
    if (how === "kill") {
      member.gate.targetPort = undefined;
      member.gate.resetConnections();
    }
    await life.typha.stop();
    life.link.close();
    member.gate.targetPort = undefined;
    member.life = undefined;
  }

  /** How a probe sees a Typha. */
  health(index: number): { readonly ready: boolean; readonly text: string } {
    return must(this.#member(index).life, "a running Typha").health.summary();
  }

  /** What is open between a Typha and its clients goes dead. */
  blackHole(index: number): void {
    this.#member(index).gate.stallConnections();
  }

  /** A connection that misbehaves; it ends with the fleet at the latest. */
  addBadPeer(index: number, way: BadWay): void {
    const name = `bad-${this.#badPeers.length}`;
    this.#badPeers.push(badPeer(way, this.#member(index).gate.port, this.#clientTls, name));
  }

  link(index: number): StoreLink {
    return must(this.#member(index).life, "a running Typha").link;
  }

  /** Which Typha a client follows; undefined: none. */
  serverOf(client: FleetClient): number | undefined {
    const { phase, server } = client.client.state();
    if (phase !== "streaming" && phase !== "snapshot") return undefined;
    return this.#members.findIndex(({ gate }) => gate.port === server?.port);
  }

  /**
   * In groups, so that they do not all dial at once: clients and servers share one process.
   *
   * @throws Error if a group is not in sync in time.
   */
  async addClients(count: number, waitMs: number): Promise<void> {
    const last = this.clients.length + count;
    while (this.clients.length < last) {
      const group = Array.from({ length: Math.min(GROUP, last - this.clients.length) }, () => this.#addClient());
      await waitFor("new clients are in sync", () => group.every(({ isInSync }) => isInSync), { timeoutMs: waitMs });
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.clients.map(({ client }) => client.stop()));
    for (const socket of this.#badPeers) socket.destroy();
    for (const { index, life } of this.#members) if (life !== undefined) await this.stopTypha(index);
    for (const { gate } of this.#members) gate.close();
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
      .filter(({ life }) => life !== undefined)
      .map(({ gate }) => ({
        host: "127.0.0.1",
        port: gate.port,
      }));
  }

  #member(index: number): Member {
    return must(this.#members[index], "a member of the fleet");
  }
}
