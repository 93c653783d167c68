/** A CronJob between its runs, or a workload scaled to zero, has no pod in the datastore. Its pod template stands in. */
import { assumeCluster, planPodAddresses, readWorkload, type RepositoryResource } from "@bulrush/analysis/repository";
import { hasCode } from "@bulrush/base";
import type { KubernetesDatastoreConfig } from "@bulrush/datastore";
import { type FlowText, qualifiedEnd } from "@bulrush/verdict";
import type { CommandIo } from "../cli/io.ts";
import type { EvaluatedState } from "../input/cluster-state.ts";
import { convertManifests, NO_FILE } from "../input/manifests.ts";
import { NO_REPOSITORY } from "../input/repository.ts";
import { listCollection } from "../preflight/read-cluster.ts";
import { findDatastore } from "../standalone/find-host.ts";
import type { StateExplainer } from "./explain-input.ts";

const GROUP_BY_KIND = { CronJob: "batch", Job: "batch", Deployment: "apps", StatefulSet: "apps" };

/**
 * Returns a live state with a stand-in for each end of `flow` that names a workload without pods, or undefined if
 * there is no such workload that the user may read.
 *
 * @param namespace The namespace of the ends that name none.
 */
export async function withIdleWorkloads(
  state: EvaluatedState,
  { core }: StateExplainer,
  flow: FlowText,
  namespace: string | undefined,
  io: CommandIo,
): Promise<EvaluatedState | undefined> {
  const config = await findDatastore(io);
  if (config.type !== "kubernetes") return undefined;
  const isNamespace = (name: string): boolean => core.state.namespaces.has(name);
  const from = String(qualifiedEnd(flow.from, namespace ?? "default", isNamespace));
  const sourceNamespace = /^(.*)\//.exec(from)?.[1] ?? "default";
  const to = String(qualifiedEnd(flow.to, namespace ?? sourceNamespace, isNamespace));
  const podless = [...new Set([from, to])].filter((end) => core.podOf(end) === undefined);
  const templatesByEnd = await Promise.all(podless.map((end) => readTemplate(config, end)));
  const templates = templatesByEnd.flat();
  if (templates.length === 0) return undefined;

  const addresses = planPodAddresses(state.updates.map(({ key, value }) => ({ kind: key.type, spec: value })));
  const { resources } = assumeCluster({ ...NO_REPOSITORY, resources: templates }, { addresses });
  // The cluster's Namespaces and ServiceAccounts have labels that the assumed ones lack.
  const standIns = resources.filter(({ workload }) => workload !== undefined);
  const { updates } = convertManifests({ resources: standIns, problems: [] }, io);
  const endpoints = updates.filter(({ key }) => key.type === "WorkloadEndpoint");
  return { ...state, updates: [...state.updates, ...endpoints], resources: [...state.resources, ...standIns] };
}

/** Returns the pod template of the workload `NAMESPACE/NAME` as a Pod, or nothing. */
async function readTemplate(config: KubernetesDatastoreConfig, end: string): Promise<readonly RepositoryResource[]> {
  const [, namespace, name] = /^([a-z\d-]+)\/([a-z\d.-]+)$/.exec(end) ?? [];
  if (namespace === undefined || name === undefined) return [];
  for (const [kind, group] of Object.entries(GROUP_BY_KIND)) {
    const type = { apiVersion: `${group}/v1`, plural: `${kind.toLowerCase()}s` };
    const collection = { ...type, namespace, name };
    const [item] = await listCollection<object>(config, collection).catch((error: unknown) => {
      if (hasCode(error, "KUBE_UNAUTHORIZED")) return [];
      throw error;
    });
    if (item)
      return readWorkload({ value: { ...item, kind }, position: NO_FILE, lineOf: () => 0 }, undefined).resources;
  }
  return [];
}
