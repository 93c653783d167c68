import { readFileSync } from "node:fs";
import type { Resource } from "@bulrush/model";
import { ClusterFixture } from "../harness/cluster/cluster-fixture.ts";
import { measureSlo, sloResources } from "../harness/cluster/latency-slo.ts";
import { type NodeProcess, notReadyReason } from "../harness/cluster/node-process.ts";
import { type Cell, mismatches, probesFor } from "../harness/lab/cells.ts";
import { verifyTraffic } from "../harness/cluster/verify-traffic.ts";
import { cellsOfCase, gridResources, loadClusterPolicyCases } from "../harness/oracles/cluster-policy-cases.ts";
import { networkPolicyCases, sampleCases } from "../harness/oracles/network-policy-cases.ts";
import { cellsOf, resourcesOf } from "../harness/oracles/network-policy-fixture.ts";
import { guardedResources, nftGeneration, startGuardedTraffic } from "../harness/lab/guarded-fixture.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const NODES = ["host-a", "host-b", "host-c"] as const;

/** Distributes the pods over three nodes to produce both same-node and cross-node flows. Omits Node resources. */
export function spreadPods(resources: readonly Resource[]): Resource[] {
  const pods = resources.filter(({ kind }) => kind !== "Node");
  return pods.map((resource) => {
    const { podIPs } = (resource.status ?? {}) as { readonly podIPs?: readonly { readonly ip: string }[] };
    const [, , third = 0, fourth = 0] = (podIPs?.[0]?.ip ?? "").split(".").map(Number);
    if (resource.kind !== "Pod") return resource;
    const nodeName = NODES[(third + Math.floor(fourth / 30)) % NODES.length];
    return { ...resource, spec: { ...(resource.spec as object), nodeName } };
  });
}

/** Returns `count` evenly spaced items, so that a list grouped by topic is sampled across its topics. */
function sampleEvenly<T>(items: readonly T[], count: number): readonly T[] {
  return items.filter(
    (_, i) => Math.floor((i * count) / items.length) !== Math.floor(((i - 1) * count) / items.length),
  );
}

/** Fails on errors, rejected certificates and failed system calls in the logs. */
function checkLogs(processes: readonly NodeProcess[]): void {
  for (const { name, logFile } of processes) {
    const lines = readFileSync(logFile, "utf8").split("\n");
    const errors = lines.filter((line) =>
      /"code":"identity"|EROFS|EACCES|EPERM|ENOENT|"level":"(?:error|fatal)"/.test(line),
    );
    if (errors.length > 0) throw new Error(`${name} logged errors:\n${errors.slice(0, 5).join("\n")}`);
  }
}

/** Runs the phases of the cluster scenario and collects their measurements. */
class ClusterRun {
  readonly #fixture: ClusterFixture;
  readonly #options: ScenarioOptions;
  readonly figures: Record<string, number> = {};

  constructor(fixture: ClusterFixture, options: ScenarioOptions) {
    this.#fixture = fixture;
    this.#options = options;
  }

  /** Replaces every process while traffic flows: Typhas first, then agents. */
  async upgrade(): Promise<void> {
    const fixture = this.#fixture;
    await fixture.sync(guardedResources().filter(({ kind }) => kind !== "Node"));
    const traffic = await startGuardedTraffic(fixture);
    try {
      const before = NODES.map((host) => nftGeneration(fixture, host));
      await fixture.rollTyphas();
      await fixture.waitForSync();
      const after = NODES.map((host) => nftGeneration(fixture, host));
      if (after.join() !== before.join())
        throw new Error(
          `Restarting Typha changed nftables rulesets: generations ${before.join()} became ${after.join()}`,
        );
      await fixture.rollAgents();
      await fixture.waitForSync();
      this.figures["upgradeGapMs"] = await verifyTraffic(fixture, traffic, "During the upgrade");
      await this.#outage();
      this.figures["outageGapMs"] = await verifyTraffic(fixture, traffic, "During the API server outage");
    } finally {
      await traffic.stop();
    }
    this.#options.progress("completed a rolling restart and an API server outage");
  }

  /** Kills the API server. Agents must stay ready, and no process may exit. */
  async #outage(): Promise<void> {
    const fixture = this.#fixture;
    const outageMs = this.#options.quick ? 1000 : 20_000;
    await fixture.store.server.apiserver.kill();
    await new Promise((resolve) => setTimeout(resolve, outageMs));
    for (const agent of fixture.agents) {
      const reason = await notReadyReason(agent);
      if (reason !== undefined) throw new Error(reason);
    }
    await fixture.store.server.restart();
    await fixture.waitForSync();
  }

  async runNetworkPolicyCases(): Promise<void> {
    const chosen = this.#options.quick ? sampleCases(6, this.#options.seed) : networkPolicyCases();
    for (const [index, testCase] of chosen.entries()) {
      for (const [i, step] of testCase.steps.entries()) {
        await this.#fixture.sync(spreadPods(resourcesOf(step)));
        await this.#verifyCells(cellsOf(step), `${testCase.title}, step ${i}`);
      }
      if (index % 10 === 9) this.#options.progress(`${index + 1} of ${chosen.length} NetworkPolicy cases passed`);
      // Restart the Typha replicas halfway through to check that later policy changes still propagate.
      if (!this.#options.quick && index === Math.floor(chosen.length / 2)) await this.#fixture.rollTyphas();
    }
    this.figures["networkPolicyCases"] = chosen.length;
  }

  async runClusterPolicyCases(): Promise<void> {
    const cases = loadClusterPolicyCases();
    const chosen = this.#options.quick ? sampleEvenly(cases, 7) : cases;
    for (const testCase of chosen) {
      await this.#fixture.sync(spreadPods([...gridResources(), ...testCase.objects]));
      await this.#verifyCells(cellsOfCase(testCase), testCase.name);
    }
    this.figures["clusterNetworkPolicyCases"] = chosen.length;
    this.#options.progress(`${chosen.length} ClusterNetworkPolicy cases passed`);
  }

  async measureLatency(): Promise<void> {
    const samples = this.#options.quick ? 5 : 50;
    await this.#fixture.sync(sloResources(samples));
    const { policyMs, podMs } = await measureSlo(this.#fixture, samples);
    Object.assign(this.figures, {
      policyEnforcementP50Ms: policyMs.p50,
      policyEnforcementP99Ms: policyMs.p99,
      podReachabilityP50Ms: podMs.p50,
      podReachabilityP99Ms: podMs.p99,
    });
  }

  async #verifyCells(cells: readonly Cell[], label: string): Promise<void> {
    const failures = await mismatches(this.#fixture.prober, probesFor(this.#fixture.network, cells));
    this.figures["cells"] = (this.figures["cells"] ?? 0) + cells.length;
    if (failures.length === 0) return;
    throw new Error(`${this.#fixture.logs()}\n${label}: unexpected verdicts:\n${failures.slice(0, 20).join("\n")}`);
  }
}

async function run({ progress, ...rest }: ScenarioOptions): Promise<ScenarioFigures> {
  const startMs = performance.now();
  const seconds = (): string => `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
  const options: ScenarioOptions = { ...rest, progress: (text) => progress(`${seconds()}: ${text}`) };
  const fixture = await ClusterFixture.create(NODES);
  try {
    await fixture.start(2);
    options.progress("2 Typhas and 3 agents are ready");
    const phases = new ClusterRun(fixture, options);
    await phases.upgrade();
    await phases.runClusterPolicyCases();
    await phases.runNetworkPolicyCases();
    await phases.measureLatency();
    checkLogs([...fixture.typhas, ...fixture.agents]);
    return { typhas: fixture.typhas.length, agents: fixture.agents.length, ...phases.figures, wrong: 0 };
  } finally {
    await fixture.stop();
  }
}

export const cluster: Scenario = {
  name: "cluster",
  summary: "Typha and agents on a real API server: rolling restart, outage, both Kubernetes policy APIs, and latency",
  needsKube: true,
  run,
};
