import { KubeClient } from "@bulrush/kube/client";
import { AppsV1Api } from "@kubernetes/client-node";
import { INSTALLATION_OPTION } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { readDaemonSetState } from "./daemon-set-state.ts";
import { request } from "../cluster/connection.ts";
import { findInstallation } from "../cluster/installation.ts";
import { timeoutMsOf, waitFor } from "./kubernetes.ts";

const DEFAULT_TIMEOUT_SECONDS = 120;

export const checkInstall: Command = {
  usage: ["check-install [-n NAMESPACE] [--timeout SECS]"],
  description: [
    "Wait until a Typha replica is ready and every selected node has an up-to-date, ready agent. An agent is ready only while it protects all pods on its node. On timeout, names the unready nodes and exits with 1. `helm test` runs this command.",
  ],
  options: [
    INSTALLATION_OPTION,
    { name: "timeout", value: "SECS", doc: `Seconds to wait. Default: ${DEFAULT_TIMEOUT_SECONDS}.` },
  ],
  examples: [{ description: "Check once, without waiting", command: "bulrushctl check-install --timeout 0" }],
  run,
};

async function run(args: Arguments, io: CommandIo): Promise<number> {
  const timeoutMs = timeoutMsOf(args, DEFAULT_TIMEOUT_SECONDS);
  const { transport, namespace } = await findInstallation(args, io);
  const kube = new KubeClient(transport);
  const problems = await waitFor(io, timeoutMs, async () => {
    const typha = await request(
      `get Deployment ${namespace}/calico-typha`,
      kube.makeApiClient(AppsV1Api).readNamespacedDeployment({ namespace, name: "calico-typha" }),
    );
    const replicas = typha.status?.readyReplicas ?? 0;
    const agents = await readDaemonSetState(kube, namespace, "bulrush-agent");
    const pending = agents.unready.map(({ node, reason }) => `node ${node}: ${reason}`);
    if (replicas === 0) pending.push("Deployment calico-typha has no ready replica");
    if (!agents.rolledOut) pending.push("DaemonSet bulrush-agent has not finished its rollout");
    else if (agents.desired === 0) pending.push("DaemonSet bulrush-agent selects no node");
    const summary = `Ready: ${replicas} of ${typha.spec?.replicas ?? 1} Typha replicas, ${agents.ready} of ${agents.desired} agents`;
    return { summary, pending };
  });
  if (problems.length > 0) throw inputError(["Bulrush is not ready:", ...problems].join("\n  "));
  await io.out.write("Bulrush is ready\n");
  return 0;
}
