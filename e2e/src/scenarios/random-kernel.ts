import { join } from "node:path";
import { seededRandom } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { Choices } from "@bulrush/testkit";
import type { FlowEvaluator } from "../harness/lab/verdicts.ts";
import type { Probe } from "../harness/lab/prober.ts";
import { Lab } from "../harness/lab/lab.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { explainRandomFlow, createEvaluator } from "../harness/random/explain-flows.ts";
import { guardFailures, guardResources, startGuardTraffic } from "../harness/random/guard.ts";
import { describeRandomFlow, FlowPicker, type RandomFlow } from "../harness/random/random-flows.ts";
import { hostResources, RandomCluster } from "../harness/random/random-cluster.ts";
import { kubernetesDirectory } from "../harness/real-cluster/tools.ts";
import { compareHostFlows } from "./random-kernel-hosts.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const MANIFESTS: string = join(WORK_DIR, "manifests");
const FILE: string = join(MANIFESTS, "world.json");
const SEEDS = 100;
const QUICK_SEEDS = 5;
/** Number of cluster states checked per seed: the initial state and the states after random changes. */
const STEPS = 4;
const FLOWS = 250;
/** Probability, per step, that an agent is killed before the change and restarted after it. */
const KILL_CHANCE = 0.06;

interface Mismatch {
  readonly flow: RandomFlow;
  readonly connects: boolean;
}

/** Compares real packets with the verdicts of `explain` for random clusters, reusing one test network for all seeds. */
class RandomRun {
  readonly #lab: Lab;
  readonly #picker = new FlowPicker();
  /**
   * Computes expected verdicts. The evaluator is rebuilt from scratch for each cluster state, so it cannot share the
   * agents' incremental update bugs.
   */
  #evaluator: FlowEvaluator = createEvaluator([]);
  readonly totals = { seeds: 0, steps: 0, flows: 0, allowed: 0, agentKills: 0 };

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /**
   * Checks the cluster states of one seed. On a mismatch, throws an error with the seed, flow and minimized policies.
   */
  async runSeed(seed: number): Promise<void> {
    const choices = new Choices(seededRandom(seed));
    const fixture = new RandomCluster(choices);
    for (let step = 0; step < STEPS; step++) {
      if (step > 0) fixture.change();
      const guard = guardResources(choices);
      await this.#apply([...hostResources(), ...guard, ...fixture.resources()], choices);
      const flows = this.#picker.pick(choices, fixture.pods, FLOWS);
      const mismatches = await this.#findMismatches(flows);
      if (mismatches[0] !== undefined) {
        const summary = `seed ${seed}, step ${step}: ${mismatches.length} of ${flows.length} flows differ from their explained verdicts`;
        const list = mismatches.slice(0, 10).map(describeMismatch);
        throw new Error([summary, ...list, await this.#report(fixture, guard, mismatches[0])].join("\n"));
      }
      this.totals.steps++;
      this.totals.flows += flows.length;
    }
    this.totals.seeds++;
  }

  /** Checks host endpoints, nodes, Services and built-in rules. Their policies would interrupt the guard's traffic. */
  runHosts(seed: number, count: number, progress: ScenarioOptions["progress"]): Promise<Record<string, number>> {
    const apply = async (resources: readonly Resource[]): Promise<FlowEvaluator> => {
      writeManifest(FILE, resources);
      await this.#refresh();
      return this.#evaluator;
    };
    return compareHostFlows({ lab: this.#lab, picker: this.#picker, apply, progress }, seed, count);
  }

  async #apply(resources: readonly Resource[], choices: Choices): Promise<void> {
    const lab = this.#lab;
    const victim = choices.maybe(KILL_CHANCE, () => choices.pick(["host-a", "host-b"]));
    if (victim !== undefined) {
      await lab.agent(victim).stop("SIGKILL");
      this.totals.agentKills++;
    }
    writeManifest(FILE, resources);
    if (victim !== undefined) lab.startAgent(victim);
    await this.#refresh();
  }

  async #refresh(): Promise<void> {
    const { manifests, problems } = await this.#lab.refresh();
    const errors = [...manifests.problems.map(({ message }) => message), ...problems];
    if (errors.length > 0) throw new Error(`The generator produced invalid resources:\n${errors.join("\n")}`);
    this.#evaluator = createEvaluator(convertResources(manifests.resources.map(({ resource }) => resource)).updates);
  }

  async #findMismatches(flows: readonly RandomFlow[]): Promise<Mismatch[]> {
    const explained = flows.map((flow) => explainRandomFlow(this.#evaluator, flow).verdict === "allow");
    this.totals.allowed += explained.filter((allowed) => allowed).length;
    const probes = flows.map((flow, i) => this.#probe(flow, explained[i] === true));
    const results = await this.#lab.prober.run(probes);
    return flows.flatMap((flow, i) => (results[i] === explained[i] ? [] : [{ flow, connects: results[i] === true }]));
  }

  #probe(flow: RandomFlow, expect: boolean): Probe {
    const from = this.#lab.network.pod(flow.from);
    const to = parseAddress(flow.address);
    if (from === undefined || to === undefined)
      throw new Error(`Unknown pod ${flow.from} or invalid address ${flow.address}`);
    const { protocol, port, sourcePort, payloadBytes } = flow;
    return {
      from: from.namespace,
      to,
      protocol,
      port,
      expect,
      ...(sourcePort === undefined ? {} : { sourcePort }),
      ...(payloadBytes === undefined ? {} : { payloadBytes }),
    };
  }

  /** Removes every policy that is not needed to reproduce a mismatch, and returns a failure report. */
  async #report(fixture: RandomCluster, guard: readonly Resource[], { flow }: Mismatch): Promise<string> {
    const reproduces = async (): Promise<boolean> => {
      writeManifest(FILE, [...hostResources(), ...guard, ...fixture.resources()]);
      await this.#refresh();
      // Use a new source port, because conntrack still has an entry for the previous attempt.
      return (await this.#findMismatches(this.#picker.forRetry(flow))).length > 0;
    };
    const isReproducible = await reproduces();
    if (isReproducible) {
      for (const policy of fixture.policies) {
        const resource = fixture.get(policy);
        fixture.remove(policy);
        if (resource !== undefined && !(await reproduces())) fixture.restore(policy, resource);
      }
      await reproduces();
    }
    const { verdict, egress, ingress } = explainRandomFlow(this.#evaluator, flow);
    const resources = fixture.resources().map((resource) => JSON.stringify(resource));
    return [
      isReproducible ? "The first mismatch is reproducible:" : "The first mismatch did not recur on retry:",
      `explained: ${verdict}\n  egress: ${JSON.stringify(egress)}\n  ingress: ${JSON.stringify(ingress)}`,
      "resources:",
      ...resources,
      ...(isReproducible ? [] : [this.#lab.logs()]),
    ].join("\n");
  }
}

function describeMismatch({ flow, connects }: Mismatch): string {
  return `${describeRandomFlow(flow)} ${connects ? "connects" : "does not connect"}`;
}

async function runRandomKernel({ progress, quick, seed }: ScenarioOptions): Promise<ScenarioFigures> {
  const count = quick ? QUICK_SEEDS : SEEDS;
  writeManifest(FILE, [...hostResources(), ...guardResources(new Choices(seededRandom(seed)))]);
  const lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS });
  try {
    await lab.refresh();
    const run = new RandomRun(lab);
    const traffic = await startGuardTraffic(lab);
    try {
      for (let next = seed; next < seed + count; next++) {
        progress(`seed ${next} (${run.totals.flows} flows so far)`);
        await run.runSeed(next);
        const failures = guardFailures(traffic.report());
        if (failures.length > 0) throw new Error(`${lab.logs()}\nseed ${next}: ${failures.join("\n")}`);
      }
    } finally {
      await traffic.stop();
    }
    const datagrams = traffic.report().reduce((sum, { sent }) => sum + sent, 0);
    const hosts = await run.runHosts(seed, count, progress);
    return { firstSeed: seed, ...run.totals, ...hosts, datagrams, wrong: 0 };
  } finally {
    await lab.stop();
  }
}

export const randomKernel: Scenario = {
  name: "random-kernel",
  summary:
    "Real packets match the verdicts for pods, nodes, host endpoints and Services under random policies, and updates never leak or interrupt traffic",
  needsKube: true,
  prepare: kubernetesDirectory,
  run: runRandomKernel,
};
