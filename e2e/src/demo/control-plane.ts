import assert from "node:assert/strict";
import type { NetConnectOpts } from "node:net";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import type { ServerAddress } from "@bulrush/sync-client";
import { freePorts, waitFor } from "@bulrush/testkit";
import { fetchClients, fetchStatus } from "../harness/endpoints.ts";
import { SyncObserver } from "../harness/lab/sync-observer.ts";
import { ManagerProcess, managerEnv } from "../harness/manager.ts";
import { launchTypha } from "../harness/launcher.ts";
import type { Env, Program } from "../harness/program.ts";
import type { SyncTls } from "../harness/tls.ts";
import type { ReplicaLoad } from "./fleet-load.ts";

export const TYPHA_NAMES: readonly string[] = ["typha-1", "typha-2", "typha-3"];
/** Shorter than the defaults, so that the demo does not take minutes. The minimum age of a connection follows the drop interval. */
export const POLL_INTERVAL_SECONDS = 1;
export const DROP_INTERVAL_SECONDS = 0.1;
/** On a busy machine, starting the Typhas and the agents can take a minute. */
export const TIMEOUT_MS = 240_000;

interface Replica {
  readonly name: string;
  readonly syncAddress: ServerAddress;
  readonly adminPort: number;
}

interface ControlPlaneOptions {
  readonly workDir: string;
  /** The address on which the Typhas serve their clients. */
  readonly host: string;
  readonly tls: SyncTls;
  /** The datastore's settings. */
  readonly env: Env;
  /** Additional settings of the manager. */
  readonly managerEnv: Env;
}

/** The manager, and three Typhas that read one datastore and can be killed and started one at a time. */
export class DemoControlPlane {
  readonly manager: ManagerProcess;
  readonly #options: ControlPlaneOptions;
  readonly #replicas: readonly Replica[];
  /** The processes of the running replicas, oldest first. */
  readonly #running = new Map<Replica, Program>();

  private constructor(options: ControlPlaneOptions, replicas: readonly Replica[], manager: ManagerProcess) {
    this.manager = manager;
    this.#options = options;
    this.#replicas = replicas;
  }

  static async start(options: ControlPlaneOptions): Promise<DemoControlPlane> {
    const ports = await freePorts(2 * TYPHA_NAMES.length);
    const nextPort = (): number => must(ports.pop(), "a free port");
    const replicas = TYPHA_NAMES.map(
      (name): Replica => ({ name, syncAddress: { host: options.host, port: nextPort() }, adminPort: nextPort() }),
    );
    const manager = await ManagerProcess.start({
      ...options.env,
      ...managerEnv(must(replicas[0], "a replica").syncAddress, options.tls),
      MANAGER_TYPHAADDR: addressListOf(replicas),
      ...options.managerEnv,
    });
    const plane = new DemoControlPlane(options, replicas, manager);
    for (const name of TYPHA_NAMES) plane.startTypha(name);
    return plane;
  }

  get syncAddresses(): ServerAddress[] {
    return this.#replicas.map(({ syncAddress }) => syncAddress);
  }

  /** The sync addresses as the value of a setting. */
  get addressList(): string {
    return addressListOf(this.#replicas);
  }

  get runningNames(): string[] {
    return Array.from(this.#running.keys(), ({ name }) => name);
  }

  /** Returns the admin API of the replica that has run longest, because a new one may not be ready. */
  adminAddress(): NetConnectOpts | undefined {
    const [oldest] = this.#running.keys();
    return oldest && { host: "127.0.0.1", port: oldest.adminPort };
  }

  startTypha(name: string): void {
    const { env, tls, workDir } = this.#options;
    const replica = this.#replicaNamed(name);
    const program = launchTypha({
      logFile: join(workDir, `${name}.log`),
      datastore: env,
      tls: tls.server,
      host: replica.syncAddress.host,
      port: replica.syncAddress.port,
      adminPort: replica.adminPort,
      env: {
        TYPHA_REPLICANAME: name,
        TYPHA_PEERS: this.addressList,
        TYPHA_CONNECTIONREBALANCINGMODE: "peers",
        TYPHA_K8SSERVICEPOLLINTERVALSECS: String(POLL_INTERVAL_SECONDS),
        TYPHA_CONNECTIONDROPINTERVALSECS: String(DROP_INTERVAL_SECONDS),
      },
    });
    this.#running.set(replica, program);
  }

  /** Ends a replica with SIGKILL, so that it hands over no client. */
  async killTypha(name: string): Promise<void> {
    const replica = this.#replicaNamed(name);
    const program = this.#running.get(replica);
    this.#running.delete(replica);
    await program?.stop("SIGKILL");
  }

  /** Asks each replica for its clients and its limit. Throws if a replica has exited on its own. */
  readLoad(): Promise<ReplicaLoad[]> {
    return Promise.all(this.#replicas.map((replica) => this.#readLoadOf(replica)));
  }

  /** Waits until the running Typhas serve exactly `updates`, and the agents of `hosts` have applied them. */
  async waitForSync(updates: readonly Update[], hosts: readonly string[]): Promise<void> {
    const replicas = await Promise.all(
      Array.from(this.#running, async ([replica, program]) => ({
        adminPort: replica.adminPort,
        sequence: await this.#waitForState(replica, program, updates),
      })),
    );
    const assertApplied = async (): Promise<void> => {
      const behind = new Set(hosts);
      for (const { adminPort, sequence } of replicas) {
        const clients = await fetchClients(adminPort);
        for (const { hostname, appliedSequence } of clients)
          if (appliedSequence !== null && appliedSequence >= sequence) behind.delete(hostname);
      }
      assert.deepEqual([...behind], [], "These nodes are behind");
    };
    await waitFor("every agent has applied the manifests", assertApplied, { timeoutMs: TIMEOUT_MS });
  }

  async stop(): Promise<void> {
    await Promise.all([this.manager.stop(), ...TYPHA_NAMES.map((name) => this.killTypha(name))]);
  }

  /** Returns the sequence number at which a replica has `updates`. The observer leaves, so that the load does not include it. */
  async #waitForState({ name, syncAddress }: Replica, program: Program, updates: readonly Update[]): Promise<number> {
    const observer = new SyncObserver({ ...syncAddress, tls: this.#options.tls.client, name: `demo/${name}` });
    try {
      const sequence = await Promise.race([observer.waitForState(updates, TIMEOUT_MS), program.exited]);
      program.assertRunning();
      return must(sequence, "a sequence number");
    } finally {
      await observer.stop();
    }
  }

  async #readLoadOf(replica: Replica): Promise<ReplicaLoad> {
    const { name, adminPort } = replica;
    const program = this.#running.get(replica);
    if (program === undefined) return { name, state: "down" };
    program.assertRunning();
    try {
      const [{ ready, balance }, clients] = await Promise.all([fetchStatus(adminPort), fetchClients(adminPort)]);
      if (ready && balance !== null) return { name, state: "ready", balance, clients };
    } catch {
      // The replica does not listen yet.
    }
    return { name, state: "starting" };
  }

  #replicaNamed(name: string): Replica {
    const replica = this.#replicas.find((other) => other.name === name);
    return must(replica, `the replica ${name}`);
  }
}

function addressListOf(replicas: readonly Replica[]): string {
  return replicas.map(({ syncAddress }) => `${syncAddress.host}:${syncAddress.port}`).join(",");
}
