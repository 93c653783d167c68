/**
 * The checks that the chart's initialize hook runs before it changes anything. They are those that need only Nodes and
 * DaemonSets. The other cluster checks compare Bulrush with a Calico installation, which a first install does not have.
 */
import { messageOf, printable } from "@bulrush/base";
import type { KubernetesDatastoreConfig } from "@bulrush/datastore";
import type { V1Node } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube } from "../cluster/connection.ts";
import { inputError, isOperational } from "../errors.ts";
import { requestIfFound } from "../install/kubernetes.ts";
import { checkCni, checkEnforcers } from "./daemon-sets.ts";
import { checkDistribution } from "./distributions.ts";
import type { PreflightFinding } from "./finding.ts";
import { type NodeContainer, readNodeContainers, readNodes } from "./read-cluster.ts";

const CALICO_GROUPS = ["projectcalico.org/v3", "crd.projectcalico.org/v1"];
/** Open vSwitch also runs beside other CNI plugins, such as for the secondary networks of virtual machines. */
const INCONCLUSIVE_CONTAINER = "openvswitch";
/** Beside another plugin, Cilium attaches its programs to that plugin's pods, or takes over their configuration. */
const CHAINING_CONTAINER = "cilium-agent";
/** The failed release keeps its name, so `helm install` cannot be repeated. Its uninstall hook would run on every node. */
const NEXT_STEPS =
  "To install anyway, repeat the command as `helm upgrade --install ... --set skipPreflight=true`, or omit --preflight. " +
  "To remove the failed release, run `helm uninstall --no-hooks` with its name and namespace";

/**
 * Prints the findings, unless Bulrush or Calico has initialized the datastore before.
 * A check that cannot read its objects does not stop the install.
 *
 * @throws CtlError if Bulrush cannot enforce policy on any node.
 */
export async function checkFirstInstall(io: CommandIo): Promise<void> {
  const config = kubernetesSettings(io);
  let nodes: readonly V1Node[];
  let containers: readonly NodeContainer[];
  try {
    if (await isInitialized(config)) return;
    nodes = await readNodes(config);
    containers = await readNodeContainers(config);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return io.out.write(`Skipped the preflight checks: ${printable(messageOf(error))}\n`);
  }
  const findings = [
    ...checkDistribution(nodes, containers),
    ...checkCni(containers),
    ...checkEnforcers(nodes, containers),
  ];
  for (const { status, message, remedy } of findings)
    await io.out.write(`Preflight ${status}: ${printable(message)}${remedy && `. ${printable(remedy)}`}\n`);
  const proof = provedIncompatibility(nodes, containers);
  if (proof !== undefined) throw inputError(`${proof.message}. No node was changed. ${proof.remedy}. ${NEXT_STEPS}`);
}

async function isInitialized(config: KubernetesDatastoreConfig): Promise<boolean> {
  const transport = await openKube(config);
  for (const group of CALICO_GROUPS) {
    const response = transport.fetch({ op: "Get", path: `/apis/${group}/clusterinformations/default` });
    if ((await requestIfFound("get ClusterInformation default", response)) !== undefined) return true;
  }
  return false;
}

/**
 * Returns the finding of an unsupported CNI plugin that runs on every Linux node. One that is left over or covers only some
 * nodes may not attach the pods that Bulrush is to protect. Nor may one beside a supported plugin, where it can serve
 * secondary networks, unless it chains itself after that plugin.
 */
function provedIncompatibility(
  nodes: readonly V1Node[],
  containers: readonly NodeContainer[],
): PreflightFinding | undefined {
  const linuxNodes = nodes.filter(canRunAgent);
  const hasReadyNode = linuxNodes.some(({ status }) =>
    status?.conditions?.some((condition) => condition.type === "Ready" && condition.status === "True"),
  );
  const running = containers.filter(({ daemonSet }) => (daemonSet.status?.numberReady ?? 0) > 0);
  if (!hasReadyNode) return undefined;
  const hasSupportedPlugin = checkCni(running).some(({ status }) => status === "pass");
  const everywhere = running.filter(
    ({ daemonSet }) => (daemonSet.status?.desiredNumberScheduled ?? 0) >= linuxNodes.length,
  );
  const conclusive = everywhere.filter(({ container: { name } }) =>
    hasSupportedPlugin ? name === CHAINING_CONTAINER : name !== INCONCLUSIVE_CONTAINER,
  );
  return checkCni(conclusive).find(({ status }) => status === "fail");
}

/** Fargate and other virtual nodes run no DaemonSet. */
function canRunAgent({ metadata }: V1Node): boolean {
  const labels = metadata?.labels ?? {};
  const isVirtual = labels["eks.amazonaws.com/compute-type"] === "fargate" || labels["type"] === "virtual-kubelet";
  return labels["kubernetes.io/os"] !== "windows" && !isVirtual;
}
