import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { must } from "@bulrush/base";
import { type LoadedManifests, loadManifests } from "@bulrush/datastore/manifests";
import { formatAddress } from "@bulrush/ip";
import type { Resource, Update } from "@bulrush/model";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { connectInside, getInside } from "../cluster/namespace-http.ts";
import { fetchReadiness } from "../endpoints.ts";
import { launchAgent, launchManager, launchTypha } from "../launcher.ts";
import { MANAGER_HEALTH_PORT, MANAGER_PORT, MANAGER_URL } from "../manager.ts";
import type { Env, Program } from "../program.ts";
import type { SyncTls } from "../tls.ts";
import { AckTracker, waitForAcks } from "./ack-tracker.ts";
import { type ExpectedProbe, waitForVerdicts } from "./cells.ts";
import { allFlows, type PodFlow } from "./matrix.ts";
import { type LabHost, LabNetwork } from "./network.ts";
import type { LabOptions, LabOptionsWithStore } from "./options.ts";
import { type LabPlan, planLab } from "./plan.ts";
import { explainFlows, type ProbedFlow, probeFlows } from "./pod-flows.ts";
import { type Probe, Prober } from "./prober.ts";
import { reconcilePods } from "./reconcile-pods.ts";
import { LabSettings } from "./settings.ts";
import { directoryStore, type LabStore } from "./store.ts";
import { FlowEvaluator } from "./verdicts.ts";
import { writeManifest } from "./write-manifest.ts";

/** Deadline for a sync. On a busy machine, starting Typha and the agents can alone take a minute. */
const SYNC_TIMEOUT_MS = 240_000;
/** Without acks, probes repeat until the expected verdicts appear, so the connect timeout is short. */
const STANDALONE_PROBE_TIMEOUTS = { connectTimeoutMs: 2000, dropTimeoutMs: 300 } as const;
const AGENT_HEALTH_PORT = 9099;

interface RefreshResult {
  readonly plan: LabPlan;
  readonly manifests: LoadedManifests;
  /** Messages about resources that the datastore rejected or that could not be converted. */
  readonly problems: readonly string[];
  /** Time by which every agent had applied the manifests, in Unix milliseconds. */
  readonly appliedAtMs: number;
}

/**
 * A cluster in network namespaces: Typha replicas in the router ("fabric"), an agent on each host, and listening pods.
 * It must be created in the test's private Linux namespaces; see `labTests`.
 *
 * ```
 *   datastore ─watch─> Typha (fabric, 198.18.255.1:5473) ─mTLS─> agent (host oak) ─netlink─> kernel of host oak
 *                        └ admin 127.0.0.1:9097 <─ the test     agent (host elm) ─netlink─> kernel of host elm
 * ```
 *
 * With `typhas: 0`, the agents watch the datastore themselves. A `host` parameter defaults to the first host.
 */
export class Lab {
  readonly network: LabNetwork;
  readonly prober: Prober;
  readonly evaluator: FlowEvaluator = new FlowEvaluator();
  readonly #options: LabOptions;
  readonly #settings: LabSettings;
  readonly #typhas = new Map<number, Program>();
  readonly #trackers = new Map<number, AckTracker>();
  readonly #agents = new Map<string, Program>();
  readonly #managers: { readonly program: Program; api?: FaultProxy }[] = [];
  #store: LabStore;
  #plan: LabPlan | undefined;

  /** Creates the network, with the manifest directory as the datastore. Starts no process. */
  constructor(options: LabOptions = {}) {
    this.network = new LabNetwork();
    this.#options = options;
    this.#settings = new LabSettings(options);
    this.#store = directoryStore(this.manifestDir);
    this.prober = new Prober(options.probeTimeouts ?? (this.#settings.isStandalone ? STANDALONE_PROBE_TIMEOUTS : {}));
    for (const directory of [this.#settings.workDir, this.manifestDir]) mkdirSync(directory, { recursive: true });
    for (const host of options.hosts ?? []) this.network.addHost(host);
  }

  /** Creates the network and opens the datastore, for a test that starts the daemons itself. */
  static async create(options: LabOptionsWithStore = {}): Promise<Lab> {
    const lab = new Lab(options);
    if (options.openStore !== undefined) lab.#store = await options.openStore();
    return lab;
  }

  /** Creates the lab and starts its Typhas. Call `refresh()` to create hosts and pods and start the agents. */
  static async start(options: LabOptionsWithStore = {}): Promise<Lab> {
    const lab = await Lab.create(options);
    for (const replica of lab.#settings.replicas) {
      lab.startReplica(replica);
      lab.#trackers.set(replica, new AckTracker(replica, lab.tls.client));
    }
    return lab;
  }

  get store(): LabStore {
    return this.#store;
  }

  get manifestDir(): string {
    return this.#settings.manifestDir;
  }

  get tls(): SyncTls {
    return this.#settings.tls;
  }

  get plan(): LabPlan {
    return must(this.#plan, "a plan; call refresh() first");
  }

  /** The first Typha replica. */
  get typha(): Program {
    return this.replica(0);
  }

  get manager(): Program {
    return must(this.#managers.at(-1), "a started manager").program;
  }

  /** The manager's API and console, as this process reaches them. */
  get managerUrl(): string {
    return this.#managers.at(-1)?.api?.url ?? MANAGER_URL;
  }

  replica(index: number): Program {
    return must(this.#typhas.get(index), `a started Typha replica ${index}`);
  }

  hasAgent(host: string): boolean {
    return this.#agents.has(host);
  }

  agent(host: string = this.#firstHost): Program {
    return must(this.#agents.get(host), `an agent on ${host}`);
  }

  /** Returns the path of an agent's admin socket. */
  agentSocket(host: string = this.#firstHost): string {
    return this.#settings.agentSocket(host);
  }

  /** Starts the first Typha replica. */
  startTypha(env?: Env, bundle?: string): void {
    this.startReplica(0, env, bundle);
  }

  /** Starts a Typha replica. `env` overrides environment variables for this process only. */
  startReplica(index: number, env: Env = {}, bundle: string | undefined = this.#options.bundle): void {
    this.#typhas.set(index, launchTypha({ ...this.#settings.typha(index, this.store.typhaEnv, env), bundle }));
  }

  /** Starts an agent on `host`. `env` overrides environment variables for this process only. */
  startAgent(
    host: string = this.#firstHost,
    env: Env = {},
    bundle: string | undefined = this.#options.bundle,
  ): Program {
    const { namespace } = this.#host(host);
    if (!this.#settings.isStandalone) mkdirSync(this.#settings.agentStateDir(host), { recursive: true });
    const agent = launchAgent({ ...this.#settings.agent(host, this.store.typhaEnv, env), bundle, namespace });
    this.#agents.set(host, agent);
    return agent;
  }

  /**
   * Starts the manager where the agents look for it, and waits until it is ready: beside Typha, or without Typha on the
   * first host. Its database outlasts a restart. `env` overrides environment variables for this process only.
   */
  async startManager(env: Env = {}): Promise<Program> {
    const namespace = this.#settings.isStandalone ? this.#host(this.#firstHost).namespace : undefined;
    const settings = this.#settings.manager(this.store.typhaEnv, env);
    const program = launchManager({ ...settings, bundle: this.#options.bundle, ...(namespace && { namespace }) });
    const manager: { readonly program: Program; api?: FaultProxy } = { program };
    this.#managers.push(manager);
    if (namespace !== undefined)
      manager.api = await FaultProxy.start(MANAGER_PORT, { dial: (port) => connectInside(namespace, port) });
    const isReady = async (): Promise<boolean> => {
      if (namespace === undefined) return (await fetchReadiness(MANAGER_HEALTH_PORT)).ready;
      return (await getInside(namespace, MANAGER_HEALTH_PORT, "/readiness")).status === 200;
    };
    await waitFor("the manager is ready", isReady, { ...this.#options.wait, ...program.whileRunning });
    return program;
  }

  /** Kills the agent on `host`, starts a new one, and waits until it is ready. */
  async restartAgent(host: string = this.#firstHost): Promise<void> {
    await this.agent(host).stop("SIGKILL");
    this.startAgent(host);
    await this.waitUntilReady(host);
  }

  async waitUntilReady(host: string = this.#firstHost): Promise<void> {
    const { namespace } = this.#host(host);
    const isReady = async (): Promise<void> => {
      const { status, text } = await getInside(namespace, AGENT_HEALTH_PORT, "/readiness");
      assert.equal(status, 200, text);
    };
    await waitFor(`the agent on ${host} is ready`, isReady, {
      ...this.#options.wait,
      ...this.agent(host).whileRunning,
    });
  }

  /** Returns the JSON response of the first host's agent to a request on its admin socket. */
  async query<T>(path: string): Promise<T> {
    const [response] = (await once(get({ socketPath: this.agentSocket(), path }), "response")) as [IncomingMessage];
    assert.equal(response.statusCode, 200);
    return (await json(response)) as T;
  }

  /** Turns the first host from a router for pods into a plain host. */
  disableForwarding(): void {
    this.network.disableForwarding(this.#firstHost);
  }

  /** Replaces the contents of a manifest file. */
  write(resources: readonly Resource[], file = "world.json"): void {
    writeManifest(join(this.manifestDir, file), resources);
  }

  /** Creates the hosts and pods that the resources define, and removes all other pods. Does not start agents. */
  reconcile(resources: readonly Resource[], updates: readonly Update[]): LabPlan {
    const plan = planLab(resources, updates);
    for (const host of plan.hosts) if (this.network.host(host.name) === undefined) this.network.addHost(host);
    reconcilePods(this, plan);
    return plan;
  }

  /**
   * Loads the manifests into the datastore, updates the hosts, pods and agents to match, and waits until every agent
   * has acknowledged applying the result.
   */
  async refresh(timeoutMs: number = SYNC_TIMEOUT_MS): Promise<RefreshResult> {
    const manifests = await loadManifests(this.manifestDir);
    const resources = manifests.resources.map(({ resource }) => resource);
    const { updates, problems } = await this.store.sync(resources);
    this.evaluator.update(updates);
    const plan = this.reconcile(resources, updates);
    this.#plan = plan;
    for (const host of plan.hosts) if (!this.hasAgent(host.name)) this.startAgent(host.name);
    await this.waitForSync(updates, timeoutMs);
    return { plan, manifests, problems, appliedAtMs: Date.now() };
  }

  /** Waits until every Typha that the test has not stopped serves exactly `updates`, and every agent has applied them. */
  async waitForSync(updates: readonly Update[], timeoutMs: number = SYNC_TIMEOUT_MS): Promise<void> {
    if (this.#trackers.size === 0)
      throw new Error("Waiting for acks needs Lab.start() with a Typha. Otherwise, use waitForVerdicts().");
    const isStopped = (replica: number): boolean => {
      const typha = this.replica(replica);
      return typha.child.killed && !typha.isRunning;
    };
    const trackers = [...this.#trackers].filter(([replica]) => !isStopped(replica)).map(([, tracker]) => tracker);
    const hosts = this.plan.hosts.map(({ name }) => name);
    await waitForAcks(trackers, hosts, updates, { timeoutMs, diagnostics: () => this.logs() });
  }

  /** Waits until the kernel enforces the expected verdicts. Throws if the first host's agent has exited. */
  async waitForVerdicts(step: string, expected: readonly ExpectedProbe[]): Promise<void> {
    await waitForVerdicts(step, this.prober, expected, { ...this.#options.wait, ...this.agent().whileRunning });
    this.agent().assertRunning();
  }

  /** Returns a probe from one host to a port on another host's first address. */
  probe(from: string, to: string, protocol: Probe["protocol"], port: number, connects: boolean): ExpectedProbe {
    const address = must(this.#host(to).plan.addresses[0], `an address of ${to}`);
    const description = `${from} -> ${to} (${formatAddress(address)}) ${protocol}/${port}`;
    return { description, from: this.#host(from).namespace, to: address, protocol, port, connects };
  }

  /** Probes every pod-to-pod flow with real packets, and returns the observed and predicted results. */
  async probeAll(): Promise<ProbedFlow[]> {
    return this.probeFlows(allFlows(this.plan.pods));
  }

  probeFlows(flows: readonly PodFlow[]): Promise<ProbedFlow[]> {
    return probeFlows(this, explainFlows(this.evaluator, flows));
  }

  /** Returns the last log lines of each daemon, for failure messages. */
  logs(): string {
    const parts = [...this.#agents].map(([host, agent]) => `--- agent ${host}\n${agent.logTail()}`);
    for (const [replica, typha] of this.#typhas) parts.push(`--- typha ${replica}\n${typha.logTail()}`);
    if (this.#managers.length > 0) parts.push(`--- manager\n${this.manager.logTail()}`);
    return parts.join("\n");
  }

  /** Stops the agents, the manager, the Typhas and the datastore, and removes the network. */
  async stop(): Promise<void> {
    await Promise.all([...this.#trackers.values()].map((tracker) => tracker.stop()));
    await Promise.all([...this.#agents.values()].map((agent) => agent.stop()));
    for (const { program, api } of this.#managers) await program.stop().finally(() => api?.close());
    await Promise.all([...this.#typhas.values()].map((typha) => typha.stop()));
    await this.store.stop();
    this.prober.close();
    this.network.close();
  }

  get #firstHost(): string {
    return must(this.network.hosts[0], "a host").plan.name;
  }

  #host(name: string): LabHost {
    return must(this.network.host(name), name);
  }
}
