/** Karpenter before 1.13 takes the startup taint for permanent, and launches further nodes for the pods that wait. */
import { hasCode } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { KubernetesDatastoreConfig } from "@bulrush/datastore";
import { KARPENTER_STARTUP_TAINT } from "@bulrush/model";
import type { V1Deployment, V1ObjectMeta, V1Taint } from "@kubernetes/client-node";
import { notChecked, type PreflightFinding, pass, warn } from "./finding.ts";
import { listCollection } from "./read-cluster.ts";

interface NodePool {
  readonly metadata: V1ObjectMeta;
  readonly spec?: { readonly template?: { readonly spec?: { readonly startupTaints?: readonly V1Taint[] } } };
}

/** Returns no finding in a cluster without NodePools. Throws a coded error if a list fails. */
export async function checkKarpenter(config: KubernetesDatastoreConfig): Promise<readonly PreflightFinding[]> {
  try {
    const pools = await listCollection<NodePool>(config, { apiVersion: "karpenter.sh/v1", plural: "nodepools" });
    if (pools.length === 0) return [];
    const deployments = await listCollection<V1Deployment>(config, { apiVersion: "apps/v1", plural: "deployments" });
    return [judgeKarpenter(pools, deployments)];
  } catch (error) {
    if (!hasCode(error, "KUBE_UNAUTHORIZED")) throw error;
    return notChecked("this needs the right to list NodePools and Deployments", "Use credentials that have it");
  }
}

export function judgeKarpenter(pools: readonly NodePool[], deployments: readonly V1Deployment[]): PreflightFinding {
  // A Karpenter that the cloud provider manages has no Deployment.
  const karpenter = deployments.find(({ metadata }) => metadata?.labels?.["app.kubernetes.io/name"] === "karpenter");
  const version = karpenter?.metadata?.labels?.["app.kubernetes.io/version"];
  if (version !== undefined && knowsStartupTaint(version)) return pass(`Karpenter ${version} knows the startup taint`);

  const names = pools.filter((pool) => !listsStartupTaint(pool)).map(({ metadata }) => metadata.name);
  if (names.length === 0) return pass("Every NodePool lists the startup taint");
  const subject = version === undefined ? "Karpenter before 1.13" : `Karpenter ${version}`;
  return warn(
    `${subject} launches surplus nodes for NodePools that do not list the startup taint: ${names.join(", ")}`,
    `Add ${KARPENTER_STARTUP_TAINT} to their startupTaints. See ${docsLink("how-to/kubernetes.md#autoscalers")}`,
  );
}

function knowsStartupTaint(version: string): boolean {
  const [major = 0, minor = 0] = version.replace(/^v/, "").split(".").map(Number);
  return major > 1 || (major === 1 && minor >= 13);
}

function listsStartupTaint({ spec }: NodePool): boolean {
  return spec?.template?.spec?.startupTaints?.some(({ key }) => key === KARPENTER_STARTUP_TAINT) ?? false;
}
