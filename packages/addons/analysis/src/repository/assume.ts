/** Adds what a cluster would add to the manifests of a repository: running pods, Namespaces and ServiceAccounts. */
import { pluralize } from "@bulrush/base";
import {
  hasPodAddress,
  resourceIdentity,
  isFinishedPod,
  type Problem,
  problemOf,
  resourceIdOf,
} from "@bulrush/convert";
import {
  applyDefaults,
  errorAt,
  isBlocking,
  NAMESPACE_PROFILE_PREFIX,
  type PodResource,
  type Resource,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  validateResource,
} from "@bulrush/model";
import { type AddressPlan, planPodAddresses } from "./addresses.ts";
import { withAssumedBackends } from "./backends.ts";
import { readRepository } from "./read.ts";
import { formatNames, type Repository, type RepositoryOptions, type RepositoryResource } from "./repository.ts";
import { isPodOfWorkload, WORKLOAD_KINDS } from "./workloads.ts";

/** The node of unscheduled pods, unless {@link AssumeOptions.nodes} is set. */
const ASSUMED_NODE = "assumed-node";

export interface AssumeOptions {
  /** The nodes to which unscheduled pods are assigned, round-robin. */
  readonly nodes?: readonly string[];
  /** Defaults to a plan for the repository's own resources. */
  readonly addresses?: AddressPlan;
}

/**
 * Loads files, directories and standard input ("-") for offline analysis: {@link readRepository}, then
 * {@link assumeCluster}. A file datastore can serve the resulting resources.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if a path does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function loadRepository(
  paths: readonly string[],
  options: RepositoryOptions & AssumeOptions = {},
): Promise<Repository> {
  return assumeCluster(await readRepository(paths, options), options);
}

function accountProfile({ metadata, spec }: PodResource): string {
  return `${SERVICE_ACCOUNT_PROFILE_PREFIX}${metadata.namespace}.${spec?.serviceAccountName ?? "default"}`;
}

/**
 * Returns whether nothing needs to be assumed for a pod, as for most pods in the dump of a cluster. They are then not
 * validated twice. The pod may be invalid.
 */
function isComplete(pod: PodResource, seenProfiles: ReadonlySet<string>): boolean {
  const { spec, status } = pod;
  const account: unknown = spec?.serviceAccountName ?? "default";
  const ip: unknown = status?.podIP ?? status?.podIPs?.[0]?.ip;
  const isPlaced = Boolean(spec?.nodeName) && typeof ip === "string" && ip !== "";
  return isPlaced && typeof account === "string" && seenProfiles.has(accountProfile(pod));
}

/** Gives every pod a unique name, a node and an address, and adds the Namespaces, ServiceAccounts and Nodes in use. */
export function assumeCluster(repository: Repository, options: AssumeOptions = {}): Repository {
  const { nodes = [ASSUMED_NODE] } = options;
  let { addresses } = options;
  const named = nameStandIns(withoutRunningWorkloads(repository.resources));
  const problems: Problem[] = [];
  const defined = new Set(named.map(({ resource }) => resourceIdentity(resource)));
  const profiles = new Set(
    named.flatMap(({ resource }) => (resource.kind === "Profile" ? resource.metadata.name : [])),
  );
  const assumed: RepositoryResource[] = [];
  let scheduled = 0;
  /** The profiles of the Namespaces and ServiceAccounts that were already looked for. */
  const seen = new Set<string>();
  const resources = named.map((entry): RepositoryResource => {
    const assume = (kind: string, metadata: Resource["metadata"], profile = ""): void => {
      if (seen.has(profile)) return;
      if (profile !== "") seen.add(profile);
      const resource = applyDefaults({ apiVersion: "v1", kind, metadata });
      if (defined.has(resourceIdentity(resource)) || profiles.has(profile)) return;
      defined.add(resourceIdentity(resource));
      if (validateResource(resource).length === 0) assumed.push({ resource, source: entry.source, isAssumed: true });
    };
    const { namespace, name } = entry.resource.metadata;
    if (namespace === undefined) return entry;
    assume("Namespace", { name: namespace }, NAMESPACE_PROFILE_PREFIX + namespace);
    if (!isPod(entry)) return entry;
    let pod = entry.resource as PodResource;
    if (isComplete(pod, seen) || validateResource(pod).some(isBlocking)) return entry;
    if (isFinishedPod(pod) || pod.spec?.hostNetwork === true) return entry;
    const account = pod.spec?.serviceAccountName ?? "default";
    assume("ServiceAccount", { name: account, namespace }, accountProfile(pod));
    if (!pod.spec?.nodeName) {
      const nodeName = nodes[scheduled++ % nodes.length] ?? "";
      assume("Node", { name: nodeName });
      pod = { ...pod, spec: { ...pod.spec, nodeName } };
    }
    if (hasPodAddress(pod)) return { ...entry, resource: pod };
    addresses ??= planPodAddresses(named.map(({ resource }) => resource));
    const ip = addresses.addressOf(`${namespace}/${name}`);
    if (ip === undefined) {
      const issue = errorAt([], `No address is left in ${addresses.description}`);
      problems.push(problemOf(resourceIdOf(pod), issue, entry.source));
      return entry;
    }
    const status = { phase: "Running", podIP: ip, podIPs: [{ ip }] };
    return { ...entry, resource: { ...pod, status }, hasAssumedAddress: true };
  });
  const notes = [...repository.notes];
  const renamed = resources.flatMap(({ resource: { metadata }, workload }) =>
    workload && workload.name !== metadata.name
      ? `${workload.kind} ${workload.name} is ${metadata.namespace}/${metadata.name}`
      : [],
  );
  if (renamed.length > 0) notes.push(`Renamed workloads whose name is already in use: ${formatNames(renamed)}`);
  const placed = resources.filter(({ hasAssumedAddress }) => hasAssumedAddress).length;
  if (placed > 0)
    notes.push(`Assumed ${pluralize(placed, "running pod")} with addresses from ${addresses?.description}`);
  const namespaces = assumed.flatMap(({ resource: { kind, metadata } }) =>
    kind === "Namespace" && metadata.name !== "default" ? metadata.name : [],
  );
  if (namespaces.length > 0 && resources.some(isPod))
    notes.push(`Assumed Namespaces whose only label is their name: ${formatNames(namespaces)}`);
  return {
    ...repository,
    resources: withAssumedBackends([...resources, ...assumed]),
    problems: [...repository.problems, ...problems],
    notes,
  };
}

function isPod({ resource }: RepositoryResource): boolean {
  return resource.kind === "Pod";
}

/** Removes the stand-ins of workloads whose pods, or whose controlling workload, are among the resources. */
function withoutRunningWorkloads(resources: readonly RepositoryResource[]): readonly RepositoryResource[] {
  const pods = Map.groupBy(
    resources.filter((entry) => isPod(entry) && !entry.workload && !isFinishedPod(entry.resource as PodResource)),
    ({ resource }) => resource.metadata.namespace,
  );
  const workloads = new Set(
    resources.flatMap(({ resource, workload: w }) => (w ? `${resource.metadata.namespace}/${w.kind}/${w.name}` : [])),
  );
  return resources.filter(({ resource: { metadata }, workload }) => {
    if (workload === undefined) return true;
    if (workloads.has(`${metadata.namespace}/${workload.owner}`)) return false;
    return !pods.get(metadata.namespace)?.some(({ resource }) => isPodOfWorkload(workload, resource.metadata));
  });
}

/** Appends the workload's kind to the name of a stand-in if a Pod or a preferred kind has that name. */
function nameStandIns(resources: readonly RepositoryResource[]): readonly RepositoryResource[] {
  const kinds = [...WORKLOAD_KINDS.keys()];
  const rank = ({ workload }: RepositoryResource): number => kinds.indexOf(workload?.kind ?? "");
  const byName = Map.groupBy(resources.filter(isPod), ({ resource }) => resourceIdentity(resource));
  const used = new Set(byName.keys());
  const renamed = new Map<RepositoryResource, RepositoryResource>();
  for (const entry of [...byName.values()].flatMap((pods) => pods.sort((a, b) => rank(a) - rank(b)).slice(1))) {
    let { resource } = entry;
    while (used.has(resourceIdentity(resource))) {
      const name = `${resource.metadata.name}-${entry.workload?.kind.toLowerCase()}`;
      resource = { ...resource, metadata: { ...resource.metadata, name } };
    }
    used.add(resourceIdentity(resource));
    renamed.set(entry, { ...entry, resource });
  }
  return resources.map((entry) => renamed.get(entry) ?? entry);
}
