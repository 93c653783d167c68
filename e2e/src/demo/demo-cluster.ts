import assert from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { formatProblem } from "@bulrush/convert";
import { loadRepository } from "@bulrush/analysis/repository";
import { type CliResult, runCli } from "@bulrush/ctl/testing";
import { loadManifests } from "@bulrush/datastore/manifests";
import type { Resource, Update } from "@bulrush/model";
import { Lab } from "../harness/lab/lab.ts";
import { explainFlows, type ProbedFlow, probeFlows } from "../harness/lab/pod-flows.ts";
import { allFlows } from "../harness/lab/matrix.ts";
import { FABRIC_ADDRESS } from "../harness/lab/network.ts";
import { type LabPlan, planLab } from "../harness/lab/plan.ts";
import { directoryStore, type LabStore, type StoreSyncResult } from "../harness/lab/store.ts";
import { FlowEvaluator } from "../harness/lab/verdicts.ts";
import { UPLOAD_PORT } from "../harness/manager.ts";
import type { Env } from "../harness/program.ts";
import { issueSyncTls, type SyncTls } from "../harness/tls.ts";
import type { DemoDatastore } from "./arguments.ts";
import { DemoControlPlane } from "./control-plane.ts";
import { openStore } from "./open-store.ts";
import { SimulatedAgent, simulatedNodes } from "./simulated-agent.ts";

/** The nodes that run the pods that the manifests do not schedule. */
const ASSUMED_NODES = ["node-1", "node-2"];

interface DemoClusterOptions {
  /** The user's manifest file or directory. */
  readonly path: string;
  readonly workDir: string;
  readonly datastore: DemoDatastore;
  readonly managerEnv: Env;
  /** Whether to create nodes and pods and run agents, which requires the lab's namespaces. */
  readonly hasKernel: boolean;
  /** The number of Nodes to add to the manifests, each with a simulated agent. */
  readonly simulatedNodes: number;
}

interface LoadResult {
  readonly plan: LabPlan;
  /** Lines to show to the user. */
  readonly notes: readonly string[];
  readonly problems: readonly string[];
  /** The time at which the manifests were written, from `performance.now()`. */
  readonly writtenAtMs: number;
}

/**
 * The demo's processes and network. Without a kernel, every node has a simulated agent, and there are no pods.
 * ```
 *                                            ┌─> typha-1 ─┐   ┌─> simulated agents
 *   manifests ──loadRepository──> datastore ─┼─> typha-2 ─┼───┼─> real agents ──> the nodes' kernels ──> pods
 *                                            └─> typha-3 ─┘   │        └──flows──┐
 *                                                             └─> manager <──────┘ ──> console, bulrushctl
 * ```
 */
export class DemoCluster {
  readonly controlPlane: DemoControlPlane;
  readonly #options: DemoClusterOptions;
  readonly #store: LabStore;
  readonly #lab: Lab | undefined;
  readonly #tls: SyncTls;
  readonly #realNodes: string[] = [];
  readonly #simulatedAgents = new Map<string, SimulatedAgent>();
  readonly #evaluator = new FlowEvaluator();
  #plan: LabPlan = { hosts: [], pods: [], skipped: [] };
  #updates: readonly Update[] = [];

  private constructor(
    options: DemoClusterOptions,
    store: LabStore,
    tls: SyncTls,
    controlPlane: DemoControlPlane,
    lab?: Lab,
  ) {
    this.#tls = tls;
    this.#options = options;
    this.#store = store;
    this.controlPlane = controlPlane;
    this.#lab = lab;
  }

  /** Starts the datastore, the Typhas and the manager. Call {@link load} to fill the datastore and start the agents. */
  static async start(options: DemoClusterOptions): Promise<DemoCluster> {
    const { datastore, hasKernel, workDir } = options;
    const manifestDir = join(workDir, "manifests");
    mkdirSync(manifestDir, { recursive: true });
    const lab = hasKernel
      ? await Lab.create({ workDir, manifestDir, openStore: () => openStore(datastore, manifestDir) })
      : undefined;
    const store = lab?.store ?? directoryStore(manifestDir);
    const tls = lab?.tls ?? issueSyncTls();
    // The agents look for the manager at Typha's address.
    const uploads = hasKernel && { MANAGER_SERVERHOST: FABRIC_ADDRESS, MANAGER_SERVERPORT: String(UPLOAD_PORT) };
    const managerEnv = { ...uploads, ...options.managerEnv };
    const host = hasKernel ? FABRIC_ADDRESS : "127.0.0.1";
    const controlPlane = await DemoControlPlane.start({ workDir, host, tls, env: store.typhaEnv, managerEnv });
    return new DemoCluster(options, store, tls, controlPlane, lab);
  }

  /**
   * Writes the manifests to the datastore, creates their nodes and pods, and starts the agents of new nodes.
   *
   * @param omittedName Leaves out the resources with this name.
   */
  async load(omittedName?: string): Promise<LoadResult> {
    const { path, workDir } = this.#options;
    const repository = await loadRepository([path], { nodes: ASSUMED_NODES });
    const manifests = repository.resources
      .map(({ resource }) => resource)
      .filter(({ metadata }) => metadata.name !== omittedName);
    const addedNodes = simulatedNodes(this.#options.simulatedNodes);
    const resources = [...manifests, ...addedNodes];
    const draft = join(workDir, "draft.yaml");
    writeFileSync(draft, resources.map((resource) => `---\n${JSON.stringify(resource)}\n`).join(""));
    const stored = join(workDir, "manifests");
    const writtenAtMs = performance.now();
    renameSync(draft, join(stored, "resources.yaml"));
    // The manifests also replace what "bulrushctl apply" has written.
    for (const name of readdirSync(stored))
      if (name !== "resources.yaml") rmSync(join(stored, name), { recursive: true });
    const { problems, updates } = await this.#sync(resources);
    this.#plan = this.#lab?.reconcile(manifests, updates) ?? planLab(manifests, updates);
    const nodes = [...this.#plan.hosts.map(({ name }) => name), ...addedNodes.map(({ metadata }) => metadata.name)];
    await this.#startAgents(nodes);
    const messages = [...repository.problems.map((problem) => formatProblem(problem)), ...problems];
    return { plan: this.#plan, notes: repository.notes, problems: messages, writtenAtMs };
  }

  /** Returns the errors of the manifests that cannot be parsed. */
  async findSyntaxErrors(): Promise<string[]> {
    const { problems } = await loadRepository([this.#options.path], { nodes: ASSUMED_NODES });
    const unparsed = problems.filter(({ severity, kind }) => severity === "error" && kind === undefined);
    return unparsed.map((problem) => formatProblem(problem));
  }

  async #startAgents(nodes: readonly string[]): Promise<void> {
    const newNodes = nodes.filter((node) => !this.#realNodes.includes(node) && !this.#simulatedAgents.has(node));
    if (newNodes.length === 0) return;
    const { controlPlane } = this;
    // An agent that starts before the Typhas listen would wait for its reconnect delay.
    await controlPlane.waitForSync(this.#updates, []);
    for (const node of newNodes) {
      if (this.#lab?.network.host(node) === undefined) {
        this.#simulatedAgents.set(node, new SimulatedAgent(node, controlPlane.syncAddresses, this.#tls.client));
      } else {
        this.#lab.startAgent(node, { FELIX_TYPHAADDR: controlPlane.addressList });
        this.#realNodes.push(node);
      }
    }
  }

  /** Makes the contents of the file datastore the expected state, after `bulrushctl` has changed them. */
  async readDatastore(): Promise<void> {
    const { resources } = await loadManifests(join(this.#options.workDir, "manifests"));
    await this.#sync(resources.map(({ resource }) => resource));
  }

  async #sync(resources: readonly Resource[]): Promise<StoreSyncResult> {
    const result = await this.#store.sync(resources);
    this.#updates = result.updates;
    this.#evaluator.update(result.updates);
    return result;
  }

  get hasKernel(): boolean {
    return this.#options.hasKernel;
  }

  /** The nodes that run a real agent. */
  get realNodes(): readonly string[] {
    return this.#realNodes;
  }

  /** The nodes that have a real or a simulated agent. */
  get nodes(): string[] {
    return [...this.#realNodes, ...this.#simulatedAgents.keys()];
  }

  /** Asks every agent whether it has the named policy. Returns the nodes of those that do. */
  async nodesWithPolicy(policy: string): Promise<string[]> {
    const found = [...this.#simulatedAgents].flatMap(([node, agent]) => (agent.hasPolicy(policy) ? node : []));
    for (const node of this.#realNodes) {
      const socket = must(this.#lab, "the lab").agentSocket(node);
      const { code, out, err } = await this.bulrushctl(["debug", "endpoints", "--socket", socket]);
      assert.equal(code, 0, err);
      if (out.includes(policy)) found.push(node);
    }
    return found;
  }

  /** Runs `bulrushctl` with the cluster's datastore. */
  bulrushctl(args: readonly string[]): Promise<CliResult> {
    return runCli(args, "", this.#store.typhaEnv);
  }

  /** Returns the arguments with which `bulrushctl` reaches the manager. */
  adminOption(): string[] {
    return ["--admin", this.controlPlane.manager.url];
  }

  /** Waits until every agent has applied the loaded manifests. */
  waitForSync(): Promise<void> {
    return this.controlPlane.waitForSync(this.#updates, this.nodes).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.#lab?.logs() ?? ""}`);
    });
  }

  /**
   * Probes every flow between pods, or `only` some, given as `FROM TO PROTOCOL/PORT`. Without a kernel, `connects` is
   * computed.
   */
  async flows(only?: readonly string[]): Promise<ProbedFlow[]> {
    const selected = allFlows(this.#plan.pods).filter(
      ({ from, to, protocol, port }) => only?.includes(`${from.name} ${to.name} ${protocol}/${port}`) ?? true,
    );
    const flows = explainFlows(this.#evaluator, selected);
    if (this.#lab !== undefined) return probeFlows(this.#lab, flows);
    return flows.map((flow) => ({ ...flow, connects: flow.explained }));
  }

  async stop(): Promise<void> {
    const agents = Array.from(this.#simulatedAgents.values(), (agent) => agent.stop());
    await Promise.all([...agents, this.#lab?.stop(), this.controlPlane.stop()]);
  }
}
