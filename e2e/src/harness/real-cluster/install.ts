import type { Cluster } from "./cluster.ts";
import { CNI_NETWORKS, type CniNetwork } from "./cni.ts";
import { DEADLINE_SECONDS } from "./deadline.ts";
import { followGuide } from "./guide.ts";

/** The pod network provider: an existing CNI plugin, or Bulrush with VXLAN (`bulrush`) or with BGP. */
export type Network = CniNetwork | "bulrush" | "bgp";

export const NETWORKS: readonly Network[] = [...CNI_NETWORKS, "bulrush", "bgp"];

/** Returns whether Bulrush provides the pod network. */
export function isBuiltIn(network: Network): network is Exclude<Network, CniNetwork> {
  return network === "bulrush" || network === "bgp";
}

/** kubectl arguments that select the pods of Typha, the manager and the agents. */
export const BULRUSH_PODS: readonly string[] = [
  "--namespace=kube-system",
  "--selector=k8s-app in (calico-typha,bulrush-manager,bulrush-agent)",
];

/** Returns the `skip` option for a scenario that starts a cluster: false for root, otherwise the reason. */
export function skipWithoutRoot(): string | false {
  return process.getuid?.() !== 0 && "the real cluster needs root";
}

/** Adds nodes to the cluster. Also configures a third-party CNI plugin, unless Bulrush provides the pod network. */
export async function addNodes(cluster: Cluster, network: Network, count: number): Promise<void> {
  await cluster.addNodes(count);
  if (!isBuiltIn(network)) await cluster.installCni(network);
}

/** Runs the guides' `helm install` command for the network, with additional `flags`. */
export async function installChart(cluster: Cluster, network: Network, flags = ""): Promise<void> {
  if (network === "bgp") await followGuide(cluster, "install-bgp", { flags });
  else await followGuide(cluster, network === "bulrush" ? "install-networking" : "install", { flags });
}

/** Installs Bulrush and runs `helm test`, as the install guide describes. Then waits for the cluster's DNS. */
export async function install(cluster: Cluster, network: Network, flags = ""): Promise<void> {
  await installChart(cluster, network, flags);
  await followGuide(cluster, "verify");
  await cluster.wait("condition=Ready", "nodes", "--all");
  await cluster.waitForDns();
}

/** Waits until every Typha, manager, agent and BGP pod is up to date and available. */
export async function waitForRollout(cluster: Cluster): Promise<void> {
  const bgp = await cluster.kubectl(
    "get",
    "--namespace=kube-system",
    "daemonset/bulrush-bgp",
    "--ignore-not-found",
    "--output=name",
  );
  const workloads = ["deployment/calico-typha", "deployment/bulrush-manager", "daemonset/bulrush-agent"];
  for (const workload of [...workloads, ...(bgp === "" ? [] : [bgp])])
    await cluster.kubectl("rollout", "status", "--namespace=kube-system", `--timeout=${DEADLINE_SECONDS}s`, workload);
}
