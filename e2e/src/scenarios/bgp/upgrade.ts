import assert from "node:assert/strict";
import { join } from "node:path";
import { programVersion } from "@bulrush/base/version";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { REPOSITORY } from "../../harness/paths.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { REGISTRY } from "../../harness/real-cluster/images.ts";
import { waitForRollout } from "../../harness/real-cluster/install.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { assertOutcomes, listPodPaths, probePaths } from "../../harness/real-cluster/traffic.ts";
import type { Router } from "./router.ts";
import { outsidePaths } from "./services.ts";

const NEW_TAG = "upgraded";
const PODS = ["pods", "--namespace=kube-system", "--selector=k8s-app in (calico-typha,bulrush-agent,bulrush-bgp)"];

function tagImages({ sandbox }: ClusterNode): Promise<string> {
  return sandbox.shell(`
    for image in ${REGISTRY}/bulrush-{typha,agent,bgp}; do
      ctr --namespace=k8s.io images tag --force $image:${programVersion()} $image:${NEW_TAG}
    done`);
}

/** Replaces every Typha, agent and BIRD with the same build under another tag. */
async function upgrade(cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map(tagImages));
  const flags = ["--namespace=kube-system", "--reset-then-reuse-values", `--set=image.tag=${NEW_TAG}`];
  await cluster.controlPlane.run(["helm", "upgrade", "bulrush", join(REPOSITORY, "deploy/helm/bulrush"), ...flags]);
  await waitForRollout(cluster);
  const isUpgraded = async (): Promise<void> => {
    const images = await cluster.kubectl("get", ...PODS, "--output=jsonpath={..containers[*].image}");
    for (const image of images.split(" ")) assert(image.endsWith(NEW_TAG), `${image} is still running`);
  };
  await waitFor("the old pods to terminate", isUpgraded, CLUSTER_WAIT);
}

/**
 * Upgrades while at least `packets` UDP datagrams cross each allowed path from outside and between nodes. None may be
 * lost, and TCP connections from outside must follow the policy throughout. Returns the number of datagrams.
 */
export async function upgradeUnderTraffic(cluster: Cluster, router: Router, packets: number): Promise<number> {
  progress("Waiting for the end of the router's startup period");
  await router.finishStartup();
  progress("Upgrading Typha, the agent and BIRD under traffic");
  const outside = await outsidePaths(cluster, router);
  const allowed = [
    ...outside.filter(({ expected }) => expected.allow === "open"),
    ...(await listPodPaths(cluster, ["friend-2"], ["web-1"])),
  ];
  // The rate spreads the datagrams over the shortest upgrade.
  const intervalMs = 40_000 / packets;
  const prober = [join(import.meta.dirname, "packet-stream.ts"), String(intervalMs), String(packets)];
  const action = async (): Promise<void> => {
    const connections = await probePaths(outside, () => upgrade(cluster));
    assertOutcomes(connections, (outcome, path) => outcome === path.expected.allow);
  };
  return assertOutcomes(await probePaths(allowed, action, prober), (outcome) => outcome === "answered");
}
