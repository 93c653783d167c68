import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Resource, Update } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { fetchReadiness } from "../endpoints.ts";
import { MANAGER_HEALTH_PORT, managerEnv } from "../manager.ts";
import { agentTlsEnv, issueSyncTls, type SyncTls, typhaTlsEnv } from "../tls.ts";
import { FABRIC_ADDRESS, LabNetwork } from "./network.ts";
import { type LabPlan, planLab } from "./plan.ts";
import { Prober } from "./prober.ts";
import { Program } from "../program.ts";
import { directoryStore, type LabStore } from "./store.ts";

export const SYNC_PORT = 5473;
export const ADMIN_PORT = 9097;
export const ADMIN_URL: string = `http://127.0.0.1:${ADMIN_PORT}`;

export interface ClusterOptions {
  /** Directory for logs and agent state. Created if missing. */
  readonly workDir: string;
  /** Directory of the manifests that define the cluster. */
  readonly manifestDir: string;
  /**
   * Opens Typha's datastore. Called once the test network exists; stopping the cluster also stops the datastore. If
   * unset, Typha watches `manifestDir`.
   */
  readonly openStore?: () => Promise<LabStore>;
  /** Runs Typha and the agents from this bundle instead of from source. */
  readonly bundle?: string;
  /** Additional environment variables for Typha and for the agents. */
  readonly typhaEnv?: Readonly<Record<string, string>>;
  readonly agentEnv?: Readonly<Record<string, string>>;
}

/**
 * A cluster in network namespaces: one Typha in the router ("fabric"), an agent on each host, and listening pods.
 *
 * ```
 *   manifests ─watch─> Typha (fabric, 198.18.255.1:5473) ─mTLS─> agent (host oak) ─netlink─> kernel of host oak
 *                        └ admin 127.0.0.1:9097 <─ the test     agent (host elm) ─netlink─> kernel of host elm
 * ```
 *
 * Tests of the flow record also call {@link LabCluster.startManager}.
 */
export class LabCluster {
  readonly network: LabNetwork;
  readonly prober: Prober = new Prober();
  readonly tls: SyncTls = issueSyncTls();
  readonly store: LabStore;
  readonly #options: ClusterOptions;
  #typha: Program | undefined;
  #manager: Program | undefined;
  readonly #agents = new Map<string, Program>();

  private constructor(options: ClusterOptions, network: LabNetwork, store: LabStore) {
    this.#options = options;
    this.network = network;
    this.store = store;
  }

  /**
   * Creates the certificates, network and datastore, without starting Typha or agents. Must run in the test's private
   * Linux namespaces.
   */
  static async create(options: ClusterOptions): Promise<LabCluster> {
    mkdirSync(options.workDir, { recursive: true });
    const network = new LabNetwork();
    const store = await (options.openStore?.() ?? directoryStore(options.manifestDir));
    return new LabCluster(options, network, store);
  }

  get typha(): Program {
    if (this.#typha === undefined) throw new Error("Typha was not started");
    return this.#typha;
  }

  get manager(): Program {
    return must(this.#manager, "a started manager");
  }

  hasAgent(host: string): boolean {
    return this.#agents.has(host);
  }

  agent(host: string): Program {
    const agent = this.#agents.get(host);
    if (agent === undefined) throw new Error(`No agent was started on ${host}`);
    return agent;
  }

  /** Returns the path of the admin socket of the agent on `host`. */
  agentSocket(host: string): string {
    return join(this.#agentStateDir(host), "agent.sock");
  }

  #agentStateDir(host: string): string {
    return join(this.#options.workDir, `state-${host}`);
  }

  /** Starts Typha. `env` overrides environment variables for this process only. */
  startTypha(env: Readonly<Record<string, string>> = {}, bundle: string | undefined = this.#options.bundle): void {
    this.#typha = Program.start({
      name: "bulrush-typha",
      bundle,
      logFile: join(this.#options.workDir, "typha.log"),
      env: {
        ...this.store.typhaEnv,
        TYPHA_SERVERHOST: FABRIC_ADDRESS,
        TYPHA_SERVERPORT: String(SYNC_PORT),
        ...typhaTlsEnv(this.tls.server),
        TYPHA_ADMINPORT: String(ADMIN_PORT),
        TYPHA_HEALTHENABLED: "true",
        TYPHA_PROMETHEUSMETRICSENABLED: "true",
        TYPHA_SHUTDOWNTIMEOUTSECS: "5",
        ...this.#options.typhaEnv,
        ...env,
      },
    });
  }

  /**
   * Starts the manager beside Typha, where the agents look for it, and waits until it is ready. Its API is at
   * `MANAGER_URL`, and its database outlasts a restart. `env` overrides environment variables for this process only.
   */
  async startManager(env: Readonly<Record<string, string>> = {}): Promise<Program> {
    const manager = Program.start({
      name: "bulrush-manager",
      bundle: this.#options.bundle,
      logFile: join(this.#options.workDir, "manager.log"),
      env: {
        ...this.store.typhaEnv,
        ...managerEnv({ host: FABRIC_ADDRESS, port: SYNC_PORT }, this.tls),
        MANAGER_SERVERHOST: FABRIC_ADDRESS,
        MANAGER_STATEDIR: join(this.#options.workDir, "state-manager"),
        MANAGER_PROMETHEUSMETRICSENABLED: "true",
        ...env,
      },
    });
    this.#manager = manager;
    const isReady = async (): Promise<boolean> => (await fetchReadiness(MANAGER_HEALTH_PORT)).ready;
    await waitFor("the manager is ready", isReady, manager.whileRunning);
    return manager;
  }

  /** Starts an agent on `host`. `env` overrides environment variables for this process only. */
  startAgent(
    host: string,
    env: Readonly<Record<string, string>> = {},
    bundle: string | undefined = this.#options.bundle,
  ): Program {
    const { namespace } = must(this.network.host(host), host);
    const stateDir = this.#agentStateDir(host);
    mkdirSync(stateDir, { recursive: true });
    const agent = Program.start({
      name: "bulrush-agent",
      bundle,
      namespace,
      logFile: join(this.#options.workDir, `agent-${host}.log`),
      env: {
        FELIX_FELIXHOSTNAME: host,
        // The hosts stand for nodes, whatever the datastore.
        FELIX_STANDALONE: "false",
        FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:${SYNC_PORT}`,
        ...agentTlsEnv(this.tls.client),
        FELIX_HEALTHENABLED: "true",
        FELIX_STATEDIR: stateDir,
        FELIX_ADMINSOCKETPATH: this.agentSocket(host),
        // Disable the endpoint status and MTU files, because all simulated hosts share one file system.
        FELIX_ENDPOINTSTATUSPATHPREFIX: "none",
        FELIX_MTUFILE: "none",
        ...this.#options.agentEnv,
        ...env,
      },
    });
    this.#agents.set(host, agent);
    return agent;
  }

  /** Creates the hosts and pods that the resources define, and removes all other pods. Does not start agents. */
  reconcile(resources: readonly Resource[], updates: readonly Update[]): LabPlan {
    const plan = planLab(resources, updates);
    for (const host of plan.hosts) if (this.network.host(host.name) === undefined) this.network.addHost(host);
    reconcilePods(this, plan);
    return plan;
  }

  /** Stops the agents, the manager, Typha and the datastore, and removes the network. */
  async stop(): Promise<void> {
    await Promise.all([...this.#agents.values()].map((agent) => agent.stop()));
    await this.#manager?.stop();
    await this.#typha?.stop();
    await this.store.stop();
    this.prober.close();
    this.network.close();
  }

  /** Returns the last log lines of Typha and each agent, for failure messages. */
  logs(): string {
    const parts = [...this.#agents].map(([host, agent]) => `--- agent ${host}\n${agent.logTail()}`);
    if (this.#typha !== undefined) parts.push(`--- typha\n${this.#typha.logTail()}`);
    if (this.#manager !== undefined) parts.push(`--- manager\n${this.#manager.logTail()}`);
    return parts.join("\n");
  }
}

/** Creates, replaces and removes pods and their listeners to match the plan. */
export function reconcilePods({ network, prober }: Pick<LabCluster, "network" | "prober">, plan: LabPlan): void {
  const desired = new Map(plan.pods.map((pod) => [pod.name, pod]));
  for (const { plan: old, namespace } of network.pods) {
    if (JSON.stringify(desired.get(old.name)) === JSON.stringify(old)) continue;
    prober.remove(namespace);
    network.removePod(old.name);
  }
  for (const pod of plan.pods) {
    if (network.pod(pod.name) !== undefined) continue;
    const { namespace } = network.addPod(pod);
    for (const { protocol, port } of pod.ports) prober.serve(namespace, protocol, port);
  }
}
