/** Matches the workloads of a proposed change with the pods that the baseline already has. */
import {
  isPodOfWorkload,
  type Repository,
  type RepositoryResource,
  withAssumedBackends,
} from "@bulrush/analysis/repository";
import { isPendingEndpoint, type PodResource, type ResourceMetadata, type WorkloadEndpoint } from "@bulrush/model";
import { type EvaluatedState, isHostPod } from "../input/cluster-state.ts";

interface RunningPod {
  readonly metadata: ResourceMetadata;
  /** Set if the pod is a stand-in. */
  readonly workload: RepositoryResource["workload"];
  readonly nodeName: string;
  readonly addresses: readonly string[];
}

/** The labels that controllers set on a pod, which its template does not have. */
const CONTROLLER_LABEL =
  /^(?:pod-template-(?:hash|generation)|controller-(?:revision-hash|uid)|job-name|(?:apps|batch|statefulset)\.kubernetes\.io\/.*)$/;

/**
 * Replaces each pod that has an assumed address by the baseline's pods that it stands for. They keep their names, nodes
 * and addresses, so that a changed pod template is compared with the pods that it replaces.
 */
export function withRunningPods(change: Repository, baseline: EvaluatedState): Repository {
  const running = Map.groupBy(runningPods(baseline), ({ metadata }) => metadata.namespace);
  const onHosts = baseline.resources.filter((entry) => isHostPod(entry) && !entry.workload);
  const resources = change.resources.flatMap((entry): readonly RepositoryResource[] => {
    const { hasAssumedAddress, ...rest } = entry;
    const pod = entry.resource as PodResource;
    if (!hasAssumedAddress) {
      if (!isHostPod(entry)) return [entry];
      const hostPods = onHosts.filter(
        ({ resource: { metadata } }) =>
          metadata.namespace === pod.metadata.namespace && standsFor(entry, { metadata, workload: undefined }),
      );
      return hostPods.length > 0 ? hostPods : [entry];
    }
    const candidates = running.get(pod.metadata.namespace) ?? [];
    const matches = candidates.filter((candidate) => standsFor(entry, candidate));
    if (matches.length > 0) return matches.map((match) => ({ ...rest, resource: inPlaceOf(match, pod) }));
    const isNameTaken = candidates.some(({ metadata }) => metadata.name === pod.metadata.name);
    if (!isNameTaken) return [entry];
    // Rename the stand-in, so that it does not replace an unrelated pod of the same name.
    const name = `${pod.metadata.name}-${(entry.workload ?? pod).kind.toLowerCase()}`;
    return [{ ...entry, resource: { ...pod, metadata: { ...pod.metadata, name } } }];
  });
  return { ...change, resources: withAssumedBackends(resources) };
}

function standsFor(
  { resource, workload }: RepositoryResource,
  pod: Pick<RunningPod, "metadata" | "workload">,
): boolean {
  if (pod.workload !== undefined) return workload?.kind === pod.workload.kind && workload.name === pod.workload.name;
  return workload === undefined
    ? resource.metadata.name === pod.metadata.name
    : isPodOfWorkload(workload, pod.metadata);
}

function inPlaceOf({ metadata, workload, nodeName, addresses }: RunningPod, pod: PodResource): PodResource {
  const isStandIn = workload !== undefined;
  const runningLabels = isStandIn ? {} : (metadata.labels ?? {});
  const kept = Object.entries(runningLabels).filter(([name]) => CONTROLLER_LABEL.test(name));
  return {
    ...pod,
    metadata: { ...pod.metadata, name: metadata.name, labels: { ...pod.metadata.labels, ...Object.fromEntries(kept) } },
    spec: { ...pod.spec, nodeName },
    status: { podIPs: addresses.map((ip) => ({ ip })) },
  };
}

function* runningPods({ updates, resources }: EvaluatedState): Iterable<RunningPod> {
  const pods = resources.filter(({ resource }) => resource.kind === "Pod");
  const manifests = new Map(
    pods.map((entry) => [`${entry.resource.metadata.namespace}/${entry.resource.metadata.name}`, entry]),
  );
  for (const { key, value } of updates) {
    if (key.type !== "WorkloadEndpoint" || key.orchestrator !== "k8s" || isPendingEndpoint({ key, value })) continue;
    const { labels, ipv4_nets, ipv6_nets } = value as WorkloadEndpoint;
    const [namespace = "", name = ""] = key.workload.split("/");
    const manifest = manifests.get(key.workload);
    yield {
      metadata: manifest?.resource.metadata ?? { namespace, name, labels: Object.fromEntries(labels) },
      workload: manifest?.workload,
      nodeName: key.hostname,
      addresses: [...ipv4_nets, ...ipv6_nets].map((net) => net.replace(/\/\d+$/, "")),
    };
  }
}
