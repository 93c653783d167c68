import { must, type Random } from "@bulrush/base";
import { silentLogger } from "@bulrush/runtime";
import type { ManualClock } from "@bulrush/testkit";
import { Balancer } from "../rebalance/balancer.ts";
import type { BalancedStream, BalancerSettings, Reserve } from "../rebalance/balancer-options.ts";
import type { TyphaEndpoint } from "../rebalance/typha-endpoints.ts";

/** A connected client of the simulation. */
interface SimClient {
  readonly id: string;
  readonly type: string;
  server: SimServer | undefined;
  connectedAtMs: number;
  /** Number of times that the client was shed since the last `resetCounters`. */
  shed: number;
}

class SimServer {
  readonly address: string;
  readonly clients: Set<SimClient> = new Set();
  readonly balancer: Balancer;
  isReady = true;
  isStopped = false;
  /** The address of the replica that last reserved a slot for this one, until a client is shed. */
  reservedAt: string | undefined;

  constructor(fleet: SimulatedFleet, address: string, settings: BalancerSettings) {
    this.address = address;
    this.balancer = new Balancer({
      settings,
      clock: fleet.clock,
      random: fleet.random,
      logger: silentLogger,
      metrics: { setLimit() {}, shed() {}, setStuck() {}, setReconnected() {} },
      instance: `instance of ${address}`,
      listTyphas: () => Promise.resolve(fleet.endpoints()),
      countNodes: () => fleet.nodes,
      fetchLoad: async (other, reserve) => {
        // A replica answers with its load before the reservation. No other request runs between these two.
        const [load, after] = await Promise.all([
          fleet.handleLoadRequest(other, reserve),
          fleet.handleLoadRequest(other, undefined),
        ]);
        if (after.streams > load.streams) this.reservedAt = other;
        return load;
      },
      streams: () => [...this.clients].map((client) => fleet.streamOf(client, this)),
      acceptsClients: () => this.isReady,
    });
    this.balancer.start();
  }
}

/**
 * Simulates Typha replicas with real balancers on a manual clock. A shed client reconnects within two seconds to the
 * first ready replica that was suggested, or else to a random replica.
 */
export class SimulatedFleet {
  readonly clock: ManualClock;
  readonly random: Random;
  nodes: number;
  readonly #settings: BalancerSettings;
  readonly #types: readonly string[];
  readonly #servers: SimServer[] = [];
  readonly #clients: SimClient[] = [];
  #nextServer = 1;
  /** Number of connections shed for rebalancing. */
  sheds = 0;
  /** Number of connections shed while no other replica had capacity. */
  shedsWithoutCapacity = 0;
  /** Number of connections shed to a replica that had not reserved a slot. */
  shedsWithoutReservation = 0;

  constructor(options: {
    readonly clock: ManualClock;
    readonly random: Random;
    readonly settings: BalancerSettings;
    readonly nodes: number;
    readonly servers: number;
    readonly connections: number;
    /** Syncer types, assigned to clients round-robin. Defaults to `felix` only. */
    readonly types?: readonly string[];
  }) {
    this.clock = options.clock;
    this.random = options.random;
    this.nodes = options.nodes;
    this.#settings = options.settings;
    this.#types = options.types ?? ["felix"];
    for (let i = 0; i < options.servers; i++) this.addServer();
    this.addClients(options.connections);
  }

  /** Adds a replica that is ready immediately. */
  addServer(): void {
    this.#servers.push(new SimServer(this, `10.0.0.${this.#nextServer++}:5473`, this.#settings));
  }

  addClients(count: number): void {
    for (let i = 0; i < count; i++) {
      const index = this.#clients.length;
      const type = must(this.#types[index % this.#types.length], "a type");
      const client = { id: `client-${index}`, type, server: undefined, connectedAtMs: 0, shed: 0 };
      this.#clients.push(client);
      this.#connect(client, []);
    }
  }

  /** Drains the oldest replica over at most 60 s, suggesting other replicas to each client. */
  async drainOne(): Promise<void> {
    const server = must(this.#servers[0], "a server");
    server.isReady = false;
    const clients = [...server.clients];
    for (const client of clients) {
      // Skip clients that have already left this replica.
      if (client.server === server) this.#leave(client, server.balancer.suggestPeers());
      await this.clock.advance(Math.min(1000, 60_000 / clients.length));
    }
    this.#servers.shift();
    server.isStopped = true;
    server.balancer.stop();
    for (const client of server.clients) this.#leave(client, []);
  }

  /** Removes the oldest replica without draining it. */
  crashOne(): void {
    const server = must(this.#servers.shift(), "a server");
    server.isStopped = true;
    server.balancer.stop();
    for (const client of server.clients) this.#leave(client, []);
  }

  configure(settings: Partial<BalancerSettings>): void {
    for (const { balancer } of this.#servers) balancer.configure({ ...this.#settings, ...settings });
  }

  async run(minutes: number): Promise<void> {
    await this.clock.advance(minutes * 60_000);
  }

  stop(): void {
    for (const { balancer } of this.#servers) balancer.stop();
  }

  /** The number of streams on each replica, in ascending order. */
  get counts(): readonly number[] {
    return this.#servers.map(({ clients }) => clients.size).toSorted((a, b) => a - b);
  }

  /** Returns each replica's number of streams of one syncer type, in ascending order. */
  countsOf(syncer: string): readonly number[] {
    const counts = this.#servers.map(({ clients }) => [...clients].filter(({ type }) => type === syncer).length);
    return counts.toSorted((a, b) => a - b);
  }

  /** Resets the simulation's counts of shed connections. */
  resetCounters(): void {
    for (const client of this.#clients) client.shed = 0;
    this.sheds = 0;
    this.shedsWithoutCapacity = 0;
    this.shedsWithoutReservation = 0;
  }

  get movedTwice(): number {
    return this.#clients.filter(({ shed }) => shed > 1).length;
  }

  endpoints(): readonly TyphaEndpoint[] {
    return this.#servers.filter(({ isReady }) => isReady).map(({ address }) => ({ id: address, addresses: [address] }));
  }

  handleLoadRequest(
    address: string,
    reserve: Reserve,
  ): ReturnType<ConstructorParameters<typeof Balancer>[0]["fetchLoad"]> {
    const server = this.#servers.find((candidate) => candidate.address === address);
    return server === undefined ? Promise.reject(new Error("refused")) : Promise.resolve(server.balancer.load(reserve));
  }

  streamOf(client: SimClient, server: SimServer): BalancedStream {
    return {
      clientId: client.id,
      node: client.id,
      type: client.type,
      connectedAtMs: client.connectedAtMs,
      goodbye: (_reason, peers) => {
        this.sheds++;
        const limitOf = ({ balancer }: SimServer): number => balancer.load(undefined).limit;
        const hasCapacity = (other: SimServer): boolean =>
          other !== server && other.isReady && other.clients.size < limitOf(other);
        if (!this.#servers.some(hasCapacity)) this.shedsWithoutCapacity++;
        const isReserved = server.reservedAt !== undefined && server.reservedAt === peers[0];
        if (!isReserved) this.shedsWithoutReservation++;
        server.reservedAt = undefined;
        client.shed++;
        this.#leave(client, peers);
      },
    };
  }

  #leave(client: SimClient, peers: readonly string[]): void {
    client.server?.clients.delete(client);
    client.server = undefined;
    this.clock.after(50 + this.random() * 1950, () => this.#connect(client, peers));
  }

  #connect(client: SimClient, peers: readonly string[]): void {
    const ready = this.#servers.filter(({ isReady }) => isReady);
    const suggested = peers.flatMap((address) => ready.find((server) => server.address === address) ?? []);
    const server = suggested[0] ?? ready[Math.floor(this.random() * ready.length)];
    if (server === undefined) {
      this.#leave(client, []);
      return;
    }
    client.server = server;
    client.connectedAtMs = this.clock.nowMs();
    server.clients.add(client);
  }
}
