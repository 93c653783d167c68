import { globSync, mkdtempSync } from "node:fs";
import { cp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { progress } from "@bulrush/testkit/tools/cache";
import { Cluster } from "./cluster.ts";
import type { ControlPlaneOptions } from "./control-plane.ts";
import { buildImageStore } from "./images.ts";
import { installClusterTools } from "./tools.ts";

const CLUSTER_SUMMARY = `
  set +e; exec 2>&1
  k() { kubectl --request-timeout=20s "$@"; }
  k describe nodes,pods,networkpolicies -A >describe.log
  k get nodes,pods -A -o wide
  k get events -A --field-selector type=Warning --sort-by lastTimestamp | tail -n 15
  tail -n 8 ../node-*/disk/var/log/pods/{kube-system,bulrush}_*/*/*.log 2>/dev/null | cut -c -400
  exit 0`;

const NODE_STATE = `
  set +e; exec >network.log 2>&1; set -x
  ip -d address; ip route show table all; ip neighbor; nft list ruleset; tail -n +1 /etc/cni/net.d/*`;

/** Prints a summary, and saves all logs and each node's network state. Skips the parts of the cluster that are down. */
async function reportDiagnostics(cluster: Cluster): Promise<void> {
  await Promise.allSettled([
    cluster.controlPlane.shell(CLUSTER_SUMMARY).then((summary) => progress(`Cluster state:\n${summary}`)),
    ...cluster.nodes.map((node) => node.sandbox.shell(NODE_STATE)),
  ]);
  const target = mkdtempSync(join(tmpdir(), "bulrush-cluster-logs-"));
  const logs = globSync(["*/*.log", "*/disk/var/log/pods/*/*/*.log"], { cwd: cluster.directory });
  await Promise.allSettled(logs.map((file) => cp(join(cluster.directory, file), join(target, file))));
  progress(`Saved logs to ${target}`);
}

/** Prints how to use the cluster and keeps it running until the process is interrupted. */
export function keepRunning(cluster: Cluster): Promise<never> {
  progress(`The cluster is running. Press Ctrl-C to remove it. In another terminal, try:
  ${cluster.controlPlane.enter} kubectl get pods -A
  ${cluster.directory}/node-1/enter nft list ruleset`);
  return new Promise(() => {});
}

/**
 * Installs tools, builds images, runs `action` on a new cluster with no nodes, and removes the cluster. On failure it
 * reports diagnostics first, and with BULRUSH_KEEP_CLUSTER=1 it keeps the cluster running. With `preload: false`,
 * Bulrush's images are neither built nor loaded on the nodes.
 */
export async function withCluster<T>(
  action: (cluster: Cluster) => Promise<T>,
  { preload = true, ...options }: ControlPlaneOptions & { readonly preload?: boolean } = {},
): Promise<T> {
  const cluster = new Cluster(await installClusterTools(), await buildImageStore(preload), options);
  try {
    await cluster.start();
    return await action(cluster);
  } catch (error) {
    await reportDiagnostics(cluster);
    if (process.env["BULRUSH_KEEP_CLUSTER"] !== "1") throw error;
    progress(`Failed: ${(error as Error).message}`);
    return await keepRunning(cluster);
  } finally {
    await cluster.stop();
  }
}
