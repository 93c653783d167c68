import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import { type LoadedManifests, loadManifests } from "@bulrush/datastore/manifests";
import type { Update } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { fetchClients } from "../endpoints.ts";
import { ADMIN_PORT, type ClusterOptions, LabCluster, SYNC_PORT } from "./cluster.ts";
import { SyncObserver } from "./sync-observer.ts";
import { FlowEvaluator } from "./verdicts.ts";
import { allFlows, type PodFlow } from "./matrix.ts";
import { FABRIC_ADDRESS } from "./network.ts";
import type { LabPlan } from "./plan.ts";

/** A flow with the result that `explain` predicts, and why. */
interface ExplainedFlow extends PodFlow {
  readonly explained: boolean;
  readonly reason: string;
}

/** A flow with its predicted and its observed result. */
export interface ProbedFlow extends ExplainedFlow {
  readonly connects: boolean;
}

export interface RefreshResult {
  readonly plan: LabPlan;
  readonly manifests: LoadedManifests;
  /** Messages about resources that the datastore rejected or that could not be converted. */
  readonly problems: readonly string[];
  /** Time by which every agent had applied the manifests, in Unix milliseconds. */
  readonly appliedAtMs: number;
}

/** Deadline for a sync. On a busy machine, starting Typha and the agents can alone take a minute. */
const DEFAULT_TIMEOUT_MS = 240_000;

/** A running test cluster, with helpers to apply manifests and compare real traffic with the expected verdicts. */
export class LabSession {
  readonly cluster: LabCluster;
  readonly evaluator: FlowEvaluator = new FlowEvaluator();
  readonly #options: ClusterOptions;
  #observer: SyncObserver | undefined;
  #plan: LabPlan | undefined;

  private constructor(options: ClusterOptions, cluster: LabCluster) {
    this.#options = options;
    this.cluster = cluster;
  }

  /** Creates the cluster and starts Typha. Call `refresh()` to create hosts and pods and start the agents. */
  static async start(options: ClusterOptions): Promise<LabSession> {
    const session = new LabSession(options, await LabCluster.create(options));
    session.cluster.startTypha();
    session.#observer = new SyncObserver({ host: FABRIC_ADDRESS, port: SYNC_PORT, tls: session.cluster.tls.client });
    return session;
  }

  get plan(): LabPlan {
    if (this.#plan === undefined) throw new Error("The session has no plan yet; call refresh() first");
    return this.#plan;
  }

  /**
   * Loads the manifests into the datastore, updates the test cluster's hosts, pods and agents to match, and waits until
   * every agent has acknowledged applying the result.
   */
  async refresh(timeoutMs: number = DEFAULT_TIMEOUT_MS): Promise<RefreshResult> {
    const manifests = await loadManifests(this.#options.manifestDir);
    const resources = manifests.resources.map(({ resource }) => resource);
    const { updates, problems } = await this.cluster.store.sync(resources);
    this.evaluator.update(updates);
    const plan = this.cluster.reconcile(resources, updates);
    this.#plan = plan;
    for (const host of plan.hosts) if (!this.cluster.hasAgent(host.name)) this.cluster.startAgent(host.name);
    await this.waitForSync(updates, timeoutMs);
    return { plan, manifests, problems, appliedAtMs: Date.now() };
  }

  /** Waits until Typha serves exactly `updates` and every agent has applied them. */
  async waitForSync(updates: readonly Update[], timeoutMs: number = DEFAULT_TIMEOUT_MS): Promise<void> {
    if (this.#observer === undefined) throw new Error("The session was not started");
    const sequence = await this.#observer.waitForState(updates, timeoutMs).catch((error: Error) => {
      throw new Error(`${this.cluster.logs()}\n${error.message}`);
    });
    const applied = async (): Promise<void> => {
      const clients = await fetchClients(ADMIN_PORT);
      for (const { name } of this.plan.hosts) {
        const client = clients.findLast(({ hostname }) => hostname === name);
        assert.ok((client?.appliedSequence ?? -1) >= sequence, `${name} is behind`);
      }
    };
    await waitFor("every agent has applied the change", applied, { timeoutMs, diagnostics: () => this.cluster.logs() });
  }

  /** Probes every pod-to-pod flow with real packets, and returns the observed and predicted results. */
  async probeAll(): Promise<ProbedFlow[]> {
    return this.probeFlows(allFlows(this.plan.pods));
  }

  probeFlows(flows: readonly PodFlow[]): Promise<ProbedFlow[]> {
    return probeFlows(this.cluster, explainFlows(this.evaluator, flows));
  }

  async stop(): Promise<void> {
    await this.#observer?.stop();
    await this.cluster.stop();
  }
}

export function explainFlows(evaluator: FlowEvaluator, flows: readonly PodFlow[]): ExplainedFlow[] {
  return flows.map((flow) => {
    const { egress, ingress, verdict } = evaluator.explainPodFlow(flow);
    const side = egress?.verdict === "deny" ? egress : (ingress ?? egress);
    return { ...flow, explained: verdict === "allow", reason: side?.why ?? "" };
  });
}

/** Probes the flows with real packets. Throws if the lab lacks a flow's source pod. */
export async function probeFlows(
  { network, prober }: LabCluster,
  flows: readonly ExplainedFlow[],
): Promise<ProbedFlow[]> {
  const results = await prober.run(
    flows.map(({ address, explained, from, port, protocol }) => {
      const { namespace } = must(network.pod(from.name), `the pod ${from.name}`);
      return { from: namespace, to: address, protocol, port, expect: explained };
    }),
  );
  return flows.map((flow, i) => ({ ...flow, connects: results[i] === true }));
}
