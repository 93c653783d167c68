import assert from "node:assert/strict";
import { runCli } from "@bulrush/ctl/testing";
import { startTestClient } from "@bulrush/sync-client/testing";
import pMap from "p-map";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { must, systemClock } from "@bulrush/base";
import {
  type DatastoreDriver,
  type KubernetesDatastoreConfig,
  openDatastore,
  openDatastoreWriter,
} from "@bulrush/datastore";
import { type KubeTransport, openTransport } from "@bulrush/kube";
import { CALICO_V3 } from "@bulrush/model";
import type { FleetView, StatusView } from "@bulrush/proto/admin";
import type { ServerAddress, SyncClient } from "@bulrush/sync-client";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { startTestTypha, type Typha } from "@bulrush/typha/testing";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { CRDS } from "../../harness/paths.ts";

export const NAMESPACE = "calico-system";
/** Simulated time that passes between two rounds of socket I/O. */
const STEP_MS = 200;
/** Number of event loop iterations per clock step, enough for the servers and clients to process pending I/O. */
const IO_ITERATIONS = 20;
const WALL_TIMEOUT_MS = 120_000;

interface LimitsTypha {
  readonly name: string;
  readonly typha: Typha;
  readonly port: number;
  readonly adminPort: number;
}

/**
 * Runs Typha replicas and clients in this process, over real sockets and with a real API server. They share a manual
 * clock that advances only after pending I/O, so five minutes pass in seconds and a slow machine causes no timeouts.
 *
 *     fixture --EndpointSlices, Nodes--> API server <--watch-- Typha replicas <--felix streams-- clients
 */
export class LimitsFixture {
  readonly clock: ManualClock = new ManualClock(Date.now());
  readonly kube: KubeServer;
  readonly #config: KubernetesDatastoreConfig;
  readonly #typhas: LimitsTypha[] = [];
  readonly #clients: SyncClient[] = [];
  #servers: readonly ServerAddress[] = [];
  #serial = 0;
  #nodes = 0;
  /** Number of API server requests in flight. A clock step does not finish until they complete. */
  #inFlight = 0;

  private constructor(kube: KubeServer) {
    this.kube = kube;
    this.#config = { type: "kubernetes", kubeconfig: [kube.kubeconfig], apiGroup: CALICO_V3, qps: 1000, burst: 1000 };
  }

  static async start(): Promise<LimitsFixture> {
    const kube = await KubeServer.start();
    for (const group of ["projectcalico.org", "policy.networking.k8s.io"])
      await kube.admin.installCrds(join(CRDS, group));
    await kube.admin.createNamespace(NAMESPACE);
    return new LimitsFixture(kube);
  }

  get typhas(): number {
    return this.#typhas.length;
  }

  get nodes(): number {
    return this.#nodes;
  }

  /** Starts a Typha replica, waits until it is ready and publishes its EndpointSlice. */
  async startTypha(
    settings: Readonly<Record<string, string>>,
    kubeconfig: string = this.kube.kubeconfig,
  ): Promise<void> {
    const name = `typha-${++this.#serial}`;
    const env = {
      TYPHA_SERVERHOST: FABRIC_ADDRESS,
      TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes",
      TYPHA_K8SNAMESPACE: NAMESPACE,
      TYPHA_STALEAFTERSECS: "0",
      TYPHA_SHUTDOWNTIMEOUTSECS: "60",
      ...settings,
    };
    const dependencies = {
      clock: this.clock,
      openDatastore: async () => withoutProbes(await openDatastore(this.#config, { clock: systemClock() })),
      openWriter: () => openDatastoreWriter(this.#config, { clock: systemClock() }),
      openServices: () => this.#openTracked(kubeconfig),
      openKubernetes: () => this.#openTracked(kubeconfig),
      serverName: name,
    };
    const { typha, health, port, adminPort } = await startTestTypha(dependencies, env);
    this.#typhas.push({ name, typha, port, adminPort });
    await this.advanceUntil(`${name} is ready`, () => health.summary().ready);
    await this.kube.admin.create(sliceOf(name, port, true));
    this.#servers = [...this.#servers, { host: FABRIC_ADDRESS, port }];
  }

  /**
   * Stops the oldest Typha replica as Kubernetes would: marks its endpoint not ready, then shuts it down gracefully.
   */
  async stopTypha(): Promise<void> {
    const { name, typha, port } = must(this.#typhas.shift(), "a Typha");
    this.#servers = this.#servers.filter((server) => server.port !== port);
    await this.kube.admin.replace(sliceOf(name, port, false));
    let isStopped = false;
    const stopped = typha.stop().then(() => (isStopped = true));
    await this.advanceUntil(`${name} has stopped`, () => isStopped);
    await stopped;
    await this.kube.admin.delete(sliceOf(name, port, false));
  }

  /** Creates or deletes Node objects until the cluster has `count` nodes. */
  async setNodes(count: number): Promise<void> {
    const step = async (from: number, to: number, action: (name: string) => Promise<unknown>): Promise<void> => {
      const names = Array.from({ length: to - from }, (_, i) => `node-${from + i}`);
      await pMap(names, action, { concurrency: 32 });
    };
    const { admin } = this.kube;
    const labels = { "kubernetes.io/os": "linux" };
    await step(this.#nodes, count, (name) =>
      admin.create({ apiVersion: "v1", kind: "Node", metadata: { name, labels } }),
    );
    await step(count, this.#nodes, (name) => admin.delete({ apiVersion: "v1", kind: "Node", metadata: { name } }));
    this.#nodes = count;
  }

  addClients(count: number): void {
    for (let i = 0; i < count; i++) {
      const servers = () => Promise.resolve(this.#servers);
      this.#clients.push(startTestClient({ servers, hostname: `host-${this.#clients.length}`, clock: this.clock }));
    }
  }

  /** Starts clients, or stops the newest, until there are `count`. */
  async setClients(count: number): Promise<void> {
    for (const client of this.#clients.splice(count)) await client.stop();
    this.addClients(count - this.#clients.length);
  }

  /** Returns the number of successful connections of each client. */
  connects(): readonly number[] {
    return this.#clients.map((client) => client.state().counts.connects);
  }

  /** Total number of handovers in which a client switched servers without being disconnected. */
  get moves(): number {
    return this.#clients.reduce((sum, client) => sum + client.state().counts.moves, 0);
  }

  /** Number of keys that clients deleted because a server they reconnected to did not have them. */
  get synthesizedDeletes(): number {
    return this.#clients.reduce((sum, client) => sum + client.state().counts.synthesizedDeletes, 0);
  }

  async statuses(): Promise<readonly StatusView[]> {
    const responses = this.#typhas.map(async ({ adminPort }) => fetch(`http://127.0.0.1:${adminPort}/api/v1/status`));
    return Promise.all(responses.map(async (response) => (await (await response).json()) as StatusView));
  }

  /** Asserts that neither `limits` nor the fleet's health complains about a replica. These clients acknowledge nothing. */
  async expectNoLimitWarning(): Promise<void> {
    const admin = `http://127.0.0.1:${must(this.#typhas[0], "a Typha").adminPort}`;
    const { code, out, err } = await runCli(["limits", "--admin", admin]);
    assert.deepEqual([code, err], [0, ""]);
    assert.doesNotMatch(out, /warning|Recommended|not survive/);
    const { problems } = (await (await fetch(`${admin}/api/v1/fleet`)).json()) as FleetView;
    assert.deepEqual(
      problems.filter(({ kind }) => !kind.startsWith("Agent")),
      [],
    );
  }

  /** Waits until every Typha replica reports the current numbers of replicas and nodes. */
  async waitForDiscovery(): Promise<void> {
    await this.advanceUntil(`${this.typhas} Typhas and ${this.#nodes} nodes are discovered`, async () => {
      const statuses = await this.statuses();
      return statuses.every(
        ({ balance }) =>
          balance?.typhas === this.typhas && balance.nodes === this.#nodes && balance.settings.syncerTypes === 1,
      );
    });
  }

  async advanceMinutes(minutes: number): Promise<void> {
    for (let ms = 0; ms < minutes * 60_000; ms += STEP_MS) await this.#step();
  }

  /** Advances the simulated clock until `condition` is true. */
  async advanceUntil(description: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await waitFor(description, condition, { timeoutMs: WALL_TIMEOUT_MS, intervalMs: 0, onRetry: () => this.#step() });
  }

  /** Stops the clients and the replicas, and leaves the API server running. */
  async stopFleet(): Promise<void> {
    for (const client of this.#clients.splice(0)) await client.stop();
    while (this.#typhas.length > 0) await this.stopTypha();
  }

  async stop(): Promise<void> {
    await this.stopFleet();
    await this.kube.stop();
  }

  async #step(): Promise<void> {
    await this.clock.advance(STEP_MS);
    for (let iteration = 0; iteration < IO_ITERATIONS; iteration++) await nextTurn();
    const endMs = performance.now() + WALL_TIMEOUT_MS;
    for (let iteration = 1; this.#inFlight > 0 || this.#clients.some((client) => isBusy(client)); iteration++) {
      if (performance.now() > endMs)
        throw new Error("Timed out waiting for API requests and client connections to complete");
      await nextTurn();
      // The server may be waiting on a short timer, so keep the clock moving slowly.
      if (iteration % IO_ITERATIONS === 0) await this.clock.advance(1);
    }
  }

  /** Opens a transport during whose requests the manual clock does not advance. */
  async #openTracked(kubeconfig: string): Promise<KubeTransport> {
    const transport = await openTransport({ ...this.#config, kubeconfig: [kubeconfig] }, systemClock());
    const send = transport.fetch.bind(transport);
    transport.fetch = (request) => {
      this.#inFlight++;
      return send(request).finally(() => this.#inFlight--);
    };
    return transport;
  }
}

function isBusy(client: SyncClient): boolean {
  const { phase } = client.state();
  return phase === "connecting" || phase === "handshake" || phase === "snapshot";
}

/** Disables a driver's liveness probes, which the accelerated clock would trigger about twice per real second. */
function withoutProbes(driver: DatastoreDriver): DatastoreDriver {
  return {
    type: driver.type,
    list: (request) => driver.list(request),
    watch: (request) => driver.watch(request),
    probe: () => Promise.resolve(),
    problems: () => driver.problems(),
    close: () => driver.close(),
  };
}

/** Returns the EndpointSlice that makes one Typha a replica of the Service. */
export function sliceOf(name: string, port: number, ready: boolean, namespace: string = NAMESPACE): KubeObject {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name, namespace, labels: { "kubernetes.io/service-name": "calico-typha" } },
    addressType: "IPv4",
    ports: [{ name: "calico-typha", protocol: "TCP", port }],
    endpoints: [{ addresses: [FABRIC_ADDRESS], conditions: { ready }, targetRef: { kind: "Pod", namespace, name } }],
  };
}
