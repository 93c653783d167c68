import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatProblem } from "@bulrush/convert";
import { loadRepository } from "@bulrush/analysis/repository";
import { type CliResult, runCli } from "@bulrush/ctl/testing";
import { loadManifests } from "@bulrush/datastore/manifests";
import type { Resource, Update } from "@bulrush/model";
import { LabCluster, SYNC_PORT } from "../harness/lab/cluster.ts";
import { allFlows } from "../harness/lab/matrix.ts";
import { FABRIC_ADDRESS } from "../harness/lab/network.ts";
import { type LabPlan, planLab } from "../harness/lab/plan.ts";
import { explainFlows, type ProbedFlow, probeFlows } from "../harness/lab/session.ts";
import { directoryStore, type LabStore, type StoreSyncResult } from "../harness/lab/store.ts";
import { FlowEvaluator } from "../harness/lab/verdicts.ts";
import { UPLOAD_PORT } from "../harness/manager.ts";
import type { Env } from "../harness/program.ts";
import { issueSyncTls } from "../harness/tls.ts";
import type { DemoDatastore } from "./arguments.ts";
import { DemoControlPlane } from "./control-plane.ts";
import { openStore } from "./open-store.ts";
import { startRelay } from "./relay.ts";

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
}

/**
 * The demo's processes and network. Without a kernel, only the left half exists.
 * ```
 *   manifests ──loadRepository──> datastore ─┬─> typha-1 ─┬─> relay ─┬─> agent ──> kernel of a node ──> pods
 *                                            └─> typha-2 ─┤          └─> agent ──> kernel of a node ──> pods
 *                               console, bulrushctl <── manager <──flows──┘
 * ```
 */
export class DemoCluster {
  readonly controlPlane: DemoControlPlane;
  readonly #options: DemoClusterOptions;
  readonly #store: LabStore;
  readonly #lab: LabCluster | undefined;
  readonly #evaluator = new FlowEvaluator();
  #plan: LabPlan = { hosts: [], pods: [], skipped: [] };
  #updates: readonly Update[] = [];

  private constructor(options: DemoClusterOptions, store: LabStore, controlPlane: DemoControlPlane, lab?: LabCluster) {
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
      ? await LabCluster.create({ workDir, manifestDir, openStore: () => openStore(datastore, manifestDir) })
      : undefined;
    const store = lab?.store ?? directoryStore(manifestDir);
    const tls = lab?.tls ?? issueSyncTls();
    // The agents look for the manager at Typha's address.
    const uploads = hasKernel && { MANAGER_SERVERHOST: FABRIC_ADDRESS, MANAGER_SERVERPORT: String(UPLOAD_PORT) };
    const managerEnv = { ...uploads, ...options.managerEnv };
    const controlPlane = await DemoControlPlane.start({ workDir, tls, env: store.typhaEnv, managerEnv });
    if (hasKernel) await startRelay({ host: FABRIC_ADDRESS, port: SYNC_PORT }, () => controlPlane.nextSyncAddress());
    return new DemoCluster(options, store, controlPlane, lab);
  }

  /** Writes the manifests to the datastore and creates their nodes and pods. Returns lines to show to the user. */
  async load(): Promise<{ plan: LabPlan; notes: readonly string[]; problems: readonly string[] }> {
    const { path, workDir } = this.#options;
    const repository = await loadRepository([path], { nodes: ASSUMED_NODES });
    const resources = repository.resources.map(({ resource }) => resource);
    const draft = join(workDir, "draft.yaml");
    writeFileSync(draft, resources.map((resource) => `---\n${JSON.stringify(resource)}\n`).join(""));
    const stored = join(workDir, "manifests");
    renameSync(draft, join(stored, "resources.yaml"));
    // The manifests also replace what "bulrushctl apply" has written.
    for (const name of readdirSync(stored))
      if (name !== "resources.yaml") rmSync(join(stored, name), { recursive: true });
    const { problems, updates } = await this.#sync(resources);
    this.#plan = this.#lab?.reconcile(resources, updates) ?? planLab(resources, updates);
    // An agent that starts before the Typhas listen would wait for its reconnect delay.
    await this.controlPlane.waitForSync(updates, []);
    for (const { name } of this.#plan.hosts) if (this.#lab?.hasAgent(name) === false) this.#lab.startAgent(name);
    const messages = [...repository.problems.map((problem) => formatProblem(problem)), ...problems];
    return { plan: this.#plan, notes: repository.notes, problems: messages };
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

  /** Runs `bulrushctl` with the cluster's datastore. */
  bulrushctl(args: readonly string[]): Promise<CliResult> {
    return runCli(args, "", this.#store.typhaEnv);
  }

  /** Returns the arguments with which `bulrushctl` reaches the manager. */
  adminOption(): string[] {
    return ["--admin", this.controlPlane.manager.url];
  }

  /** Waits until every agent has applied the loaded manifests. Returns the nodes that each running Typha serves. */
  waitForSync(): Promise<Map<string, string[]>> {
    const hosts = this.#lab === undefined ? [] : this.#plan.hosts.map(({ name }) => name);
    return this.controlPlane.waitForSync(this.#updates, hosts).catch((error: Error) => {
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
    await Promise.all([this.#lab?.stop(), this.controlPlane.stop()]);
  }
}
