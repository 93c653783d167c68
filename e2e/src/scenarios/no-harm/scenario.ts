/**
 * Compares the first packets of new pods without Bulrush and after a default install, in each mode of policies.ts.
 * Bulrush's own network is compared with `ptp`. Clients start one by one, on a reused address, as special pods, and all
 * at once. Further stages start clients during each outage of outages.ts, and on nodes without pod CIDRs.
 *
 * The scenario fails if an allowed client fails, if a first datagram to an open server is lost, or if a denied client's
 * packet arrives. As controls, those packets must arrive without a policy, and denied clients must reach a port that is
 * open to everyone. The full form also fails if it misses a timing target, and is inconclusive on a busy machine.
 *
 * `--quick` runs fewer pods on `flannel-like`, and checks a cluster without policy while the agent or Typha is frozen
 * or the API server is down. `--only` selects a stage, such as `no-pod-cidrs`, `policy-elsewhere` or `agent-stopped`.
 */
import assert from "node:assert/strict";
import { progress } from "@bulrush/testkit/tools/cache";
import {
  addNodes,
  install,
  isBuiltIn,
  type Network,
  NETWORKS,
  skipWithoutRoot,
} from "../../harness/real-cluster/install.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { checkLimits, countBusyCpus } from "../quiet-machine.ts";
import type { Scenario } from "../scenario.ts";
import { OUTAGES, QUICK_OUTAGES } from "./outages.ts";
import { isOpen, MODES, type Mode } from "./policies.ts";
import { failuresOf, formatTimings, type Target, targetsOf } from "./report.ts";
import { type Observation, type Size, NoHarmTestbed } from "./testbed.ts";

export const FULL: Size = { singly: 11, reused: 4, burst: 60 };
export const QUICK: Size = { singly: 3, reused: 3, burst: 8 };
/** The short form starts pods without a policy only during outages. */
export const QUICK_MODES: readonly Mode[] = MODES.filter((mode) => mode !== "no-policy");

const NO_POD_CIDRS = "no-pod-cidrs";
/** The values of `--only`. */
const STAGES: readonly string[] = [...MODES, ...OUTAGES.keys(), NO_POD_CIDRS];
const QUICK_STAGES: readonly string[] = [...QUICK_MODES, ...QUICK_OUTAGES];

function assertNone(failures: readonly string[], condition: string): void {
  assert(failures.length === 0, `${failures.length} pods failed ${condition}:\n${failures.join("\n")}`);
}

/** Runs the workloads on a cluster without Bulrush. Throws unless everything works and every packet arrives. */
export async function runWithout(testbed: NoHarmTestbed, size: Size): Promise<Observation[]> {
  progress("Without Bulrush");
  const baseline = await testbed.run("no-policy", size);
  assertNone(failuresOf(baseline, "no-policy"), "without Bulrush");
  return baseline;
}

/** Runs the workloads in each policy mode and prints the comparison. Throws if a client failed or a packet leaked. */
export async function runWith(
  testbed: NoHarmTestbed,
  size: Size,
  baseline: readonly Observation[],
  modes: readonly Mode[],
): Promise<Target[]> {
  const runs = new Map<Mode, Observation[]>();
  for (const mode of modes) {
    progress(`With Bulrush: ${mode}`);
    runs.set(mode, await testbed.run(mode, size));
  }
  const targets = targetsOf(baseline, runs);
  const lines = targets.map(({ name, value, goal, met }) => `${met ? "met   " : "MISSED"} ${name}: ${value} (${goal})`);
  progress(`Timings:\n${formatTimings(baseline, runs)}\n\nTargets for a quiet machine:\n${lines.join("\n")}`);
  assertNone(
    [...runs].flatMap(([mode, run]) => failuresOf(run, mode)),
    "with Bulrush",
  );
  return targets;
}

/** Starts clients without a policy during each outage in `names`. Throws if a client failed or lost a packet. */
export async function runOutages(testbed: NoHarmTestbed, names: readonly string[]): Promise<void> {
  const failures: string[] = [];
  for (const [name, outage] of OUTAGES) {
    if (!names.includes(name)) continue;
    progress(`Without a policy: ${name}`);
    const run = await testbed.runDuring(outage);
    failures.push(...failuresOf(run, "no-policy").map((failure) => `${name}, ${failure}`));
  }
  assertNone(failures, "during outages");
}

/** The network and the stages of one cluster. */
interface Plan {
  readonly network: Network;
  readonly hasPodCidrs: boolean;
  readonly modes: readonly Mode[];
  readonly outages: readonly string[];
}

function plansOf(stages: readonly string[], selected: Network | undefined, quick: boolean): Plan[] {
  const plans: Plan[] = [];
  const modes = MODES.filter((mode) => stages.includes(mode));
  const outages = stages.filter((stage) => OUTAGES.has(stage));
  const defaults: Network[] = quick ? ["flannel-like"] : NETWORKS.filter((name) => name !== "bgp");
  if (modes.length + outages.length > 0)
    for (const network of selected === undefined ? defaults : [selected])
      plans.push({ network, hasPodCidrs: true, modes, outages });

  const plugin = selected ?? "ptp";
  if (stages.includes(NO_POD_CIDRS) && !isBuiltIn(plugin)) {
    // Without pod CIDRs or an interface prefix, a ptp pod does not fail closed until the agent has seen its sandbox.
    const supported = plugin === "ptp" ? MODES.filter(isOpen) : MODES;
    plans.push({ network: plugin, hasPodCidrs: false, modes: supported, outages: QUICK_OUTAGES });
  }
  assert(plans.length > 0, `The stage ${NO_POD_CIDRS} needs another CNI plugin than Bulrush's network`);
  return plans;
}

/** Runs a plan on a new cluster. `baselines` keeps the runs without Bulrush for later plans. */
async function runPlan(plan: Plan, size: Size, baselines: Map<Network, Observation[]>): Promise<Target[]> {
  const { hasPodCidrs, modes, network, outages } = plan;
  const compares = modes.length > 0;
  // Bulrush's network does not exist without Bulrush. It uses the ptp plugin, so it is compared with that network.
  if (compares && isBuiltIn(network) && !baselines.has("ptp"))
    await withCluster(async (cluster) => {
      await addNodes(cluster, "ptp", 2);
      baselines.set("ptp", await runWithout(await NoHarmTestbed.deploy(cluster), size));
    });
  return withCluster(
    async (cluster) => {
      await addNodes(cluster, network, 2);
      if (isBuiltIn(network)) await install(cluster, network);
      const testbed = await NoHarmTestbed.deploy(cluster);
      if (!isBuiltIn(network)) {
        if (compares) baselines.set(network, await runWithout(testbed, size));
        await install(cluster, network);
      }
      const baseline = baselines.get(isBuiltIn(network) ? "ptp" : network) ?? [];
      const targets = compares ? await runWith(testbed, size, baseline, modes) : [];
      await runOutages(testbed, outages);
      return targets;
    },
    { hasPodCidrs },
  );
}

export const noHarm: Scenario = {
  name: "no-harm",
  summary:
    "New pods' first packets on a real cluster, without and with Bulrush: nothing breaks and nothing denied arrives",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ quick, network, only = quick ? QUICK_STAGES : STAGES }) {
    for (const name of only) assert(STAGES.includes(name), `--only is '${name}', expected one of ${STAGES.join(", ")}`);
    const figures: Record<string, number> = {};
    const baselines = new Map<Network, Observation[]>();
    const isMissed: Record<string, boolean> = {};
    let busyCpus = quick ? 0 : await countBusyCpus();
    for (const plan of plansOf(only, network, quick)) {
      const title = plan.hasPodCidrs ? plan.network : `${plan.network}.${NO_POD_CIDRS}`;
      progress(`Network: ${title}`);
      const targets = await runPlan(plan, quick ? QUICK : FULL, baselines);
      if (!quick) busyCpus = Math.max(busyCpus, await countBusyCpus());
      for (const { name, value, goal, met } of targets) isMissed[`${title}.${name} is ${value} (${goal})`] = !met;
      for (const { name, value } of targets) figures[`${title}.${name}`] = value;
      figures[`${title}.missedTargets`] = targets.filter(({ met }) => !met).length;
      figures[`${title}.outages`] = plan.outages.length;
    }
    if (!quick && Object.keys(isMissed).length > 0) checkLimits(busyCpus, isMissed, figures);
    return figures;
  },
};
