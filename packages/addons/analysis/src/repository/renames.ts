/**
 * Many releases give a Job a new name. Compared by name, all of its connections would close and open again.
 *
 * The baseline's workload takes the new name instead, and keeps all of its labels. The comparison therefore still finds
 * every verdict that differs, such as that of a policy that selects the old `job-name`.
 */
import { sameValue } from "@bulrush/model";
import { objectAt } from "./object-at.ts";
import { definitionKey, type Repository, type RepositoryResource, type Workload } from "./repository.ts";
import { WORKLOAD_ANNOTATION, WORKLOAD_KINDS } from "./workloads.ts";

/** Returns the baseline in which each removed workload has the name of an equal one that `proposed` adds, if any. */
export function withRenamedWorkloads(baseline: Repository, proposed: Repository): Repository {
  const added = new Map(workloadsOnlyIn(proposed, baseline).map((entry) => [entry, policyViewOf(entry)]));
  const renamed = new Map<RepositoryResource, RepositoryResource>();
  for (const entry of workloadsOnlyIn(baseline, proposed)) {
    const view = policyViewOf(entry);
    const successor = added.keys().find((it) => sameValue(added.get(it), view));
    if (successor?.workload === undefined) continue;
    added.delete(successor);
    renamed.set(entry, renameTo(entry, successor.workload));
  }
  if (renamed.size === 0) return baseline;
  const resources = baseline.resources.map((entry) => renamed.get(entry) ?? entry);
  return { ...baseline, resources };
}

function renameTo(entry: RepositoryResource, workload: Workload): RepositoryResource {
  const { resource } = entry;
  const annotations = {
    ...resource.metadata.annotations,
    [WORKLOAD_ANNOTATION]: `${workload.kind}/${workload.name}`,
  };
  const metadata = { ...resource.metadata, name: workload.name, annotations };
  return { ...entry, workload, resource: { ...resource, metadata } };
}

function workloadsOnlyIn({ resources }: Repository, other: Repository): readonly RepositoryResource[] {
  const known = new Set(other.resources.map(definitionKey));
  return resources.filter((entry) => entry.workload && !entry.workload.owner && !known.has(definitionKey(entry)));
}

/** Returns what a policy can know about a workload, except for the labels that its controller derives from its name. */
function policyViewOf({ resource: { metadata, spec }, workload }: RepositoryResource): unknown {
  const workloadKind = WORKLOAD_KINDS.get(workload?.kind ?? "");
  const derived = workloadKind?.labels?.(metadata.name, {}) ?? {};
  const labels = Object.entries(metadata.labels ?? {}).filter(([name, value]) => derived[name] !== value);
  const { serviceAccountName = "default", hostNetwork = false, containers, initContainers } = objectAt(spec);
  const ports = [containers, initContainers].flat().flatMap((container) => objectAt(container)["ports"] ?? []);
  return [metadata.namespace, Object.fromEntries(labels), serviceAccountName, hostNetwork, ports];
}
