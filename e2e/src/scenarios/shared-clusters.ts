/**
 * The short forms of five scenarios on two clusters, for CI. Starting a cluster and installing Bulrush take as long as
 * most short forms. Each part starts from the state that the previous one leaves, so their order matters.
 */
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { followGuide } from "../harness/real-cluster/guide.ts";
import { addNodes, skipWithoutRoot } from "../harness/real-cluster/install.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import { ADOPT_NAMESPACES, adoptOn } from "./adopt/scenario.ts";
import { installAndAttack } from "./hostile-node/scenario.ts";
import { bulrushctl, GLOBAL_POLICY } from "./mistakes/clients.ts";
import { makeMistakes } from "./mistakes/scenario.ts";
import { QUICK_OUTAGES } from "./no-harm/outages.ts";
import { QUICK, QUICK_MODES, runOutages, runWith, runWithout } from "./no-harm/scenario.ts";
import { NoHarmTestbed } from "./no-harm/testbed.ts";
import { enforceAndUninstall } from "./real-cluster.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const NETWORK_POLICY = "networkpolicies.networking.k8s.io";

/** Runs one scenario's part, and prefixes the names of its figures. */
async function part(name: string, run: () => Promise<ScenarioFigures>): Promise<ScenarioFigures> {
  progress(`Scenario: ${name}`);
  return Object.fromEntries(Object.entries(await run()).map(([figure, value]) => [`${name}.${figure}`, value]));
}

async function onOwnNetwork(cluster: Cluster, options: ScenarioOptions): Promise<ScenarioFigures> {
  const hostileNode = await part("hostile-node", () => installAndAttack(cluster, "bulrush", options));
  await cluster.kubectl("delete", `pods,${NETWORK_POLICY}`, "--all", "--wait=false");
  await cluster.kubectl("delete", "service/victim");
  await followGuide(cluster, "verify");

  const mistakes = await part("mistakes", () => makeMistakes(cluster));
  // A HostEndpoint without a policy denies all traffic, so the endpoints must leave the kernel first.
  await cluster.kubectl("delete", "hostendpoints", "--all");
  await bulrushctl(cluster, "status --wait");
  await cluster.kubectl("delete", `${GLOBAL_POLICY},clusternetworkpolicies,${NETWORK_POLICY}`, "--all");
  await cluster.kubectl("delete", "felixconfiguration/default");

  const realCluster = await part("real-cluster", () => enforceAndUninstall(cluster, "bulrush"));
  return { ...hostileNode, ...mistakes, ...realCluster };
}

/** Both scenarios start before Bulrush is installed, so `adopt` runs between the two halves of `no-harm`. */
async function besideAnotherPlugin(cluster: Cluster, options: ScenarioOptions): Promise<ScenarioFigures> {
  await addNodes(cluster, "flannel-like", 2);
  const testbed = await NoHarmTestbed.deploy(cluster);
  const baseline = await runWithout(testbed, QUICK);

  const adopt = await part("adopt", () => adoptOn(cluster, "flannel-like", options));
  // no-harm predicts the address of each new pod, so no other pods may come and go.
  await cluster.kubectl("delete", "namespaces", ...ADOPT_NAMESPACES);

  const noHarm = await part("no-harm", async () => {
    const targets = await runWith(testbed, QUICK, baseline, QUICK_MODES);
    await runOutages(testbed, QUICK_OUTAGES);
    return Object.fromEntries(targets.map(({ name, value }) => [name, value]));
  });
  return { ...adopt, ...noHarm };
}

export const sharedClusters: Scenario = {
  name: "shared-clusters",
  summary: "The short forms of hostile-node, mistakes, real-cluster, adopt and no-harm on two clusters, as in CI",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run(options) {
    const figures: ScenarioFigures = {};
    const clusters = { bulrush: onOwnNetwork, "flannel-like": besideAnotherPlugin };
    const selected = Object.entries(clusters).filter(([network]) => network === (options.network ?? network));
    if (selected.length === 0) throw new Error(`--network must be one of ${Object.keys(clusters).join(", ")}`);
    for (const [, run] of selected)
      Object.assign(figures, await withCluster((cluster) => run(cluster, { ...options, quick: true })));
    return figures;
  },
};
