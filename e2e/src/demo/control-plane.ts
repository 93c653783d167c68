import assert from "node:assert/strict";
import type { AddressInfo, NetConnectOpts } from "node:net";
import { join } from "node:path";
import type { Update } from "@bulrush/model";
import { freePorts, waitFor } from "@bulrush/testkit";
import { fetchClients } from "../harness/endpoints.ts";
import { SyncObserver } from "../harness/lab/sync-observer.ts";
import { ManagerProcess, managerEnv } from "../harness/manager.ts";
import { type Env, Program } from "../harness/program.ts";
import { type SyncTls, typhaTlsEnv } from "../harness/tls.ts";
import { startRelay } from "./relay.ts";

export const TYPHA_NAMES: readonly string[] = ["typha-1", "typha-2"];
const HOST = "127.0.0.1";
/** On a busy machine, starting the Typhas and the agents can take a minute. */
const TIMEOUT_MS = 240_000;

interface Replica {
  readonly name: string;
  readonly syncPort: number;
  readonly adminPort: number;
  /** Undefined while the replica is stopped. */
  running?: { readonly program: Program; readonly observer: SyncObserver } | undefined;
}

interface ControlPlaneOptions {
  readonly workDir: string;
  readonly tls: SyncTls;
  /** The datastore's settings. */
  readonly env: Env;
  /** Additional settings of the manager. */
  readonly managerEnv: Env;
}

/** The manager, and two Typhas on loopback that read one datastore and can be stopped and started one at a time. */
export class DemoControlPlane {
  readonly manager: ManagerProcess;
  readonly #options: ControlPlaneOptions;
  readonly #replicas: readonly Replica[];
  #connections = 0;

  private constructor(options: ControlPlaneOptions, replicas: readonly Replica[], manager: ManagerProcess) {
    this.manager = manager;
    this.#options = options;
    this.#replicas = replicas;
  }

  static async start(options: ControlPlaneOptions): Promise<DemoControlPlane> {
    const ports = await freePorts(2 * TYPHA_NAMES.length);
    const replicas = TYPHA_NAMES.map(
      (name): Replica => ({ name, syncPort: ports.pop() ?? 0, adminPort: ports.pop() ?? 0 }),
    );
    // The manager has its own relay, so that it does not take a turn from the agents.
    const relay = await startRelay({ host: HOST, port: 0 }, () => {
      const replica = replicas.find(({ running }) => running !== undefined);
      return replica && { host: HOST, port: replica.syncPort };
    });
    const typha = { host: HOST, port: (relay.address() as AddressInfo).port };
    const manager = await ManagerProcess.start({
      ...options.env,
      ...managerEnv(typha, options.tls),
      ...options.managerEnv,
    });
    const plane = new DemoControlPlane(options, replicas, manager);
    for (const replica of replicas) plane.#start(replica);
    return plane;
  }

  get #running(): Replica[] {
    return this.#replicas.filter(({ running }) => running !== undefined);
  }

  /** Returns the sync address of each running Typha in turn, as a Service does. */
  nextSyncAddress(): NetConnectOpts | undefined {
    const replica = this.#running[this.#connections++ % this.#running.length];
    return replica && { host: HOST, port: replica.syncPort };
  }

  /** Stops the named Typha, or starts it if it is stopped. The last running Typha is not stopped. */
  async toggle(name: string): Promise<"started" | "stopped" | "last"> {
    const replica = this.#replicas.find((other) => other.name === name);
    assert.ok(replica !== undefined);
    if (replica.running === undefined) {
      this.#start(replica);
      return "started";
    }
    if (this.#running.length === 1) return "last";
    await this.#stop(replica);
    return "stopped";
  }

  /**
   * Waits until the running Typhas serve exactly `updates` and the agents of `hosts` have applied them. Returns the
   * hosts of each running Typha.
   */
  async waitForSync(updates: readonly Update[], hosts: readonly string[]): Promise<Map<string, string[]>> {
    const replicas = await Promise.all(
      this.#running.map(async ({ adminPort, name, running }) => {
        assert.ok(running !== undefined);
        const failed = running.program.exited.then(() => running.program.assertRunning());
        const sequence = await Promise.race([running.observer.waitForState(updates, TIMEOUT_MS), failed]);
        return { adminPort, name, sequence: sequence ?? Infinity };
      }),
    );
    const applied = async (): Promise<Map<string, string[]>> => {
      const served = new Map<string, string[]>();
      for (const { adminPort, name, sequence } of replicas) {
        const current = (await fetchClients(adminPort)).filter((client) => (client.appliedSequence ?? -1) >= sequence);
        served.set(
          name,
          hosts.filter((host) => current.some(({ hostname }) => hostname === host)),
        );
      }
      for (const host of hosts) assert.ok([...served.values()].flat().includes(host), `${host} is behind`);
      return served;
    };
    return waitFor("every agent has applied the manifests", applied, { timeoutMs: TIMEOUT_MS });
  }

  async stop(): Promise<void> {
    await Promise.all([this.manager.stop(), ...this.#replicas.map((replica) => this.#stop(replica))]);
  }

  #start(replica: Replica): void {
    const { env, tls, workDir } = this.#options;
    const { adminPort, name, syncPort } = replica;
    const program = Program.start({
      name: "bulrush-typha",
      logFile: join(workDir, `${name}.log`),
      env: {
        ...env,
        ...typhaTlsEnv(tls.server),
        TYPHA_REPLICANAME: name,
        TYPHA_SERVERHOST: HOST,
        TYPHA_SERVERPORT: String(syncPort),
        TYPHA_ADMINPORT: String(adminPort),
        TYPHA_PEERS: this.#replicas.map((peer) => `${HOST}:${peer.syncPort}`).join(","),
        TYPHA_CONNECTIONREBALANCINGMODE: "peers",
        TYPHA_K8SSERVICEPOLLINTERVALSECS: "1",
        TYPHA_SHUTDOWNTIMEOUTSECS: "5",
      },
    });
    const observer = new SyncObserver({ host: HOST, port: syncPort, tls: tls.client, name: `demo/${name}` });
    replica.running = { program, observer };
  }

  async #stop(replica: Replica): Promise<void> {
    const { running } = replica;
    replica.running = undefined;
    await running?.observer.stop();
    await running?.program.stop();
  }
}
