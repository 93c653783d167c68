/**
 * Compares the first packets of new pods without Bulrush and after a default install, in each mode of policies.ts.
 * Bulrush's own network is compared with `ptp`. Clients start one by one, on a reused address, as special pods, and all
 * at once.
 *
 * The scenario fails if an allowed client fails, if a first datagram is lost without a policy, or if a denied client's
 * packet arrives. As controls, those packets must arrive without a policy, and denied clients must reach a port that is
 * open to everyone. Timing targets assume a quiet machine, so a miss is only printed.
 */
import assert from "node:assert/strict";
import { progress } from "../../harness/real-cluster/cache.ts";
import { addNodes, install, isBuiltIn, NETWORKS, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import type { Scenario } from "../scenario.ts";
import { MODES, type Mode } from "./policies.ts";
import { failuresOf, formatTimings, type Target, targetsOf } from "./report.ts";
import { type Observation, type Size, Testbed } from "./testbed.ts";

export const FULL: Size = { singly: 11, reused: 4, burst: 60 };
export const QUICK: Size = { singly: 3, reused: 3, burst: 8 };

function assertNone(failures: readonly string[], condition: string): void {
  assert(failures.length === 0, `${failures.length} pods failed ${condition}:\n${failures.join("\n")}`);
}

/** Runs the workloads on a cluster without Bulrush. Throws unless everything works and every packet arrives. */
export async function runWithout(testbed: Testbed, size: Size): Promise<Observation[]> {
  progress("Without Bulrush");
  const baseline = await testbed.run("no-policy", size);
  assertNone(failuresOf(baseline, "no-policy"), "without Bulrush");
  return baseline;
}

/** Runs the workloads in every policy mode and prints the comparison. Throws if a client failed or a packet leaked. */
export async function runWith(testbed: Testbed, size: Size, baseline: readonly Observation[]): Promise<Target[]> {
  const runs = new Map<Mode, Observation[]>();
  for (const mode of MODES) {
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

export const noHarm: Scenario = {
  name: "no-harm",
  summary:
    "New pods' first packets on a real cluster, without and with Bulrush: nothing breaks and nothing denied arrives",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ quick, network: selected = quick ? "flannel-like" : undefined }) {
    const size = quick ? QUICK : FULL;
    const figures: Record<string, number> = {};
    // Bulrush's network does not exist without Bulrush. It uses the ptp plugin, so it is compared with that network.
    let ptpBaseline: Observation[] | undefined;
    for (const network of selected === undefined ? NETWORKS.filter((name) => name !== "bgp") : [selected]) {
      progress(`Network: ${network}`);
      let targets: Target[];
      if (isBuiltIn(network)) {
        const baseline =
          ptpBaseline ??
          (await withCluster(async (cluster) => {
            await addNodes(cluster, "ptp", 2);
            return runWithout(await Testbed.deploy(cluster), size);
          }));
        targets = await withCluster(async (cluster) => {
          await addNodes(cluster, network, 2);
          await install(cluster, network);
          return runWith(await Testbed.deploy(cluster), size, baseline);
        });
      } else {
        targets = await withCluster(async (cluster) => {
          await addNodes(cluster, network, 2);
          const testbed = await Testbed.deploy(cluster);
          const baseline = await runWithout(testbed, size);
          if (network === "ptp") ptpBaseline = baseline;
          await install(cluster, network);
          return runWith(testbed, size, baseline);
        });
      }
      for (const { name, value } of targets) figures[`${network}.${name}`] = value;
      figures[`${network}.missedTargets`] = targets.filter(({ met }) => !met).length;
    }
    return figures;
  },
};
