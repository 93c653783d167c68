/** The problems of the installation that only Kubernetes shows: unready pods and outgrown resource requests. */
import type { FleetProblem } from "@bulrush/proto/admin";
import type { ClusterFacts, HealthScope } from "./fleet-facts.ts";
import { error, warning } from "./fleet-problem.ts";
import { inspectPod } from "./problem-text.ts";

/** The requests have this much headroom, so an autoscaled cluster may exceed its size a little without a warning. */
const SIZE_TOLERANCE = 1.2;

/**
 * @problem RequestsOutgrown The cluster has more nodes than the chart sized its resource requests for. Remedy: Run
 * `helm upgrade`, and raise `nodeCount` if you set it.
 */
export function outgrownRequests({ namespace, sizedForNodes = Infinity }: ClusterFacts, nodes: number): FleetProblem[] {
  if (nodes <= sizedForNodes * SIZE_TOLERANCE) return [];
  const message = `The cluster has ${nodes} nodes, but the chart set the resource requests for up to ${sizedForNodes}`;
  const remedy = `Run helm upgrade RELEASE CHART -n ${namespace} --reset-then-reuse-values with the installed chart version. If you set nodeCount, or use Argo CD or Flux, set nodeCount to ${nodes} or more`;
  return [warning("RequestsOutgrown", "resource requests", message, remedy)];
}

/**
 * Reports the pods that are not ready. `missingAgents` names the pods of the nodes that `isReported` rejects.
 *
 * @problem TyphaPodNotReady A Typha pod is not ready. Remedy: Describe the pod and read its log.
 * @problem AgentPodNotReady An agent pod is not ready. Remedy: Describe the pod and read its log.
 * @problem AgentRollout Some agents may not be up to date. Remedy: Wait for the rollout of the DaemonSet.
 */
export function clusterProblems(
  cluster: ClusterFacts,
  scope: HealthScope,
  isReported: (node: string) => boolean,
): FleetProblem[] {
  const { unreadyTyphas, unreadyAgents, pendingRollout } = cluster;
  const problems: FleetProblem[] = [];
  for (const unready of unreadyTyphas) {
    const { pod, reason, hasCrashed } = unready;
    // A pending or starting replica is only a warning, because the others serve its clients.
    const problem = hasCrashed ? error : warning;
    problems.push(problem("TyphaPodNotReady", pod, `Typha ${reason}`, inspectPod(unready, cluster)));
  }
  for (const unready of unreadyAgents) {
    const { node, reason } = unready;
    if (!isReported(node)) continue;
    problems.push(error("AgentPodNotReady", node, `On node ${node}: ${reason}`, inspectPod(unready, cluster)));
  }
  if (pendingRollout !== undefined) {
    const remedy = `Run kubectl -n ${cluster.namespace} rollout status daemonset/bulrush-agent`;
    const problem = scope.isInstallation ? error : warning;
    problems.push(problem("AgentRollout", "bulrush-agent", pendingRollout, remedy));
  }
  return problems;
}
