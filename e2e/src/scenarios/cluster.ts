import { readFileSync } from "node:fs";
import type { Resource } from "@bulrush/model";
import { ClusterWorld } from "../harness/cluster/cluster-fixture.ts";
import { measureSlo, sloWorld } from "../harness/cluster/latency-slo.ts";
import { type NodeProcess, whyNotReady } from "../harness/cluster/node-process.ts";
import { type Cell, mismatches, probesFor } from "../harness/lab/cells.ts";
import { verifyTraffic } from "../harness/cluster/verify-traffic.ts";
import { cellsOfCase, loadClusterPolicyCases } from "../harness/oracles/cluster-policy-cases.ts";
import { cellsOf, loadOracleCases } from "../harness/oracles/network-policy-cases.ts";
import { OracleWorld } from "../harness/oracles/network-policy-fixture.ts";
import { guardedWorld, nftGeneration, startGuardedTraffic } from "../harness/lab/guarded-fixture.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const NODES = ["host-a", "host-b", "host-c"] as const;

/** Pods over three hosts, so that there are flows inside a host and between any two. */
export function spread(resources: readonly Resource[]): Resource[] {
  const pods = resources.filter(({ kind }) => kind !== "Node");
  return pods.map((resource) => {
    const { podIPs } = (resource.status ?? {}) as { readonly podIPs?: readonly { readonly ip: string }[] };
    const [, , third = 0, fourth = 0] = (podIPs?.[0]?.ip ?? "").split(".").map(Number);
    if (resource.kind !== "Pod") return resource;
    const nodeName = NODES[(third + Math.floor(fourth / 30)) % NODES.length];
    return { ...resource, spec: { ...(resource.spec as object), nodeName } };
  });
}

/** Every n-th, so that the list's groups all have their share. */
function some<T>(all: readonly T[], count: number): readonly T[] {
  return all.filter((_, i) => Math.floor((i * count) / all.length) !== Math.floor(((i - 1) * count) / all.length));
}

/** Fails on errors, rejected certificates and failed system calls in the logs. */
function checkLogs(processes: readonly NodeProcess[]): void {
  for (const { name, logFile } of processes) {
    const lines = readFileSync(logFile, "utf8").split("\n");
    const bad = lines.filter((line) =>
      /"code":"identity"|EROFS|EACCES|EPERM|ENOENT|"level":"(?:error|fatal)"/.test(line),
    );
    if (bad.length > 0) throw new Error(`${name} says:\n${bad.slice(0, 5).join("\n")}`);
  }
}

/** Runs what is there in `world`, one part of the story after the other. */
class Story {
  readonly #world: ClusterWorld;
  readonly #options: ScenarioOptions;
  readonly figures: Record<string, number> = {};

  constructor(world: ClusterWorld, options: ScenarioOptions) {
    this.#world = world;
    this.#options = options;
  }

  /** Replaces every process while traffic flows: Typhas first, then agents. */
  async upgrade(): Promise<void> {
    const world = this.#world;
    const wires = { cluster: world };
    await world.sync(guardedWorld().filter(({ kind }) => kind !== "Node"));
    const traffic = await startGuardedTraffic(wires);
    try {
      const before = NODES.map((host) => nftGeneration(wires, host));
      await world.rollTyphas();
      await world.settle();
      const after = NODES.map((host) => nftGeneration(wires, host));
      if (after.join() !== before.join())
        throw new Error(`New Typhas wrote to kernels: ${before.join()}, ${after.join()}`);
      await world.rollAgents();
      await world.settle();
      this.figures["upgradeGapMs"] = await verifyTraffic(world, traffic, "During the upgrade");
      await this.#outage();
      this.figures["outageGapMs"] = await verifyTraffic(world, traffic, "During the API server outage");
    } finally {
      await traffic.stop();
    }
    this.#options.progress("completed a rolling restart and an API server outage");
  }

  /** Kills the API server. Agents must stay ready, and no process may exit. */
  async #outage(): Promise<void> {
    const world = this.#world;
    const outageMs = this.#options.quick ? 1000 : 20_000;
    await world.store.server.apiserver.kill();
    await new Promise((resolve) => setTimeout(resolve, outageMs));
    for (const agent of world.agents) {
      const reason = await whyNotReady(agent);
      if (reason !== undefined) throw new Error(reason);
    }
    await world.store.server.restart();
    await world.settle();
  }

  async oracleCases(): Promise<void> {
    const cases = loadOracleCases();
    const chosen = this.#options.quick ? some(cases, 6) : cases;
    for (const [at, one] of chosen.entries()) {
      const oracle = new OracleWorld();
      for (const [i, step] of one.steps.entries()) {
        for (const action of step.actions) oracle.apply(action);
        await this.#world.sync(spread(oracle.resources()));
        await this.#try(cellsOf(step), `${one.description}, step ${i}`);
      }
      if (at % 10 === 9) this.#options.progress(`${at + 1} of ${chosen.length} cases of NetworkPolicy`);
      // In the middle of the work, as an operator would.
      if (!this.#options.quick && at === Math.floor(chosen.length / 2)) await this.#world.rollTyphas();
    }
    this.figures["networkPolicyCases"] = chosen.length;
  }

  async clusterPolicyCases(): Promise<void> {
    const cases = loadClusterPolicyCases();
    const chosen = this.#options.quick ? some(cases, 7) : cases;
    for (const one of chosen) {
      await this.#world.sync(spread([...new OracleWorld().resources(), ...one.objects]));
      await this.#try(cellsOfCase(one), one.name);
    }
    this.figures["clusterNetworkPolicyCases"] = chosen.length;
    this.#options.progress(`${chosen.length} cases of ClusterNetworkPolicy`);
  }

  async slo(): Promise<void> {
    const samples = this.#options.quick ? 5 : 50;
    await this.#world.sync(sloWorld(samples));
    const { policyMs, podMs } = await measureSlo(this.#world, samples);
    Object.assign(this.figures, {
      policyEnforcementP50Ms: policyMs.p50,
      policyEnforcementP99Ms: policyMs.p99,
      podReachabilityP50Ms: podMs.p50,
      podReachabilityP99Ms: podMs.p99,
    });
  }

  async #try(cells: readonly Cell[], what: string): Promise<void> {
    const wrong = await mismatches(this.#world.prober, probesFor(this.#world.network, cells));
    this.figures["cells"] = (this.figures["cells"] ?? 0) + cells.length;
    if (wrong.length === 0) return;
    throw new Error(`${this.#world.logs()}\n${what}: packets go another way:\n${wrong.slice(0, 20).join("\n")}`);
  }
}

async function run({ progress, ...rest }: ScenarioOptions): Promise<ScenarioFigures> {
  const startMs = performance.now();
  const seconds = (): string => `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
  const options: ScenarioOptions = { ...rest, progress: (text) => progress(`${seconds()}: ${text}`) };
  const world = await ClusterWorld.create(NODES);
  try {
    await world.start(2);
    options.progress("2 Typhas and 3 agents are ready");
    const story = new Story(world, options);
    await story.upgrade();
    await story.clusterPolicyCases();
    await story.oracleCases();
    await story.slo();
    checkLogs([...world.typhas, ...world.agents]);
    return { typhas: world.typhas.length, agents: world.agents.length, ...story.figures, wrong: 0 };
  } finally {
    await world.stop();
  }
}

export const cluster: Scenario = {
  name: "cluster",
  summary: "Typhas and agents on a real API server: an upgrade, an outage, cases of both policy APIs, latencies",
  needsKube: true,
  run,
};
