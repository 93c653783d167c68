import type { Input } from "@bulrush/analysis/diff";
import { readRepository, type Repository, type RepositoryResource, withClusterDns } from "@bulrush/analysis/repository";
import { isFinishedPod, type Problem, profileName } from "@bulrush/convert";
import type { HostEndpointSettings, PodResource, Update } from "@bulrush/model";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import type { Unread } from "../cluster/access.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { usageError } from "../errors.ts";
import { readLiveState } from "./live-state.ts";
import { failUnlessUsable } from "./manifests.ts";
import {
  convertRepository,
  readAnalysisState,
  REPOSITORY_OPTIONS,
  repositoryOptions,
  requireContent,
  requireEndpoints,
} from "./repository.ts";

/** The cluster state that flows are evaluated against, from manifests or a datastore. */
export interface EvaluatedState {
  /** The v1 key-value pairs that the Felix syncer produces. */
  readonly updates: readonly Update[];
  /** The manifest resources from which the cluster state was built. Those of a datastore are read only on request. */
  readonly resources: readonly RepositoryResource[];
  /**
   * Validation problems in the manifests. Empty if the state came from a datastore: invalid resources are then replaced
   * by the same fail-closed fallbacks that the agents enforce.
   */
  readonly problems: readonly Problem[];
  /** The settings of a datastore's automatic host endpoints. Those of manifests are in `resources`. */
  readonly hostEndpointSettings?: HostEndpointSettings | undefined;
  /** Set if the user may read only a part of the cluster. */
  readonly unread?: Unread | undefined;
  /** True if a datastore's directory has a file that could not be read whole. */
  readonly hasUnreadableFiles?: boolean;
}

/** Returns a state for the analyses that consider peers outside it. */
export function analysisInput({ updates, resources }: EvaluatedState): Input {
  const assumed = new Set<string>();
  const written = new Set<string>();
  const hostPods = new Set<string>();
  for (const { resource, isAssumed } of resources) {
    const { kind, metadata } = resource;
    if (kind === "Namespace" || kind === "ServiceAccount") (isAssumed ? assumed : written).add(profileName(resource));
    if (isHostPod({ resource })) hostPods.add(`${metadata.namespace}/${metadata.name}`);
  }
  return { updates, assumedProfiles: assumed.difference(written), hostPods };
}

/** Returns whether a resource is a pod that runs on the host network. */
export function isHostPod({ resource }: Pick<RepositoryResource, "resource">): boolean {
  const pod = resource as PodResource;
  return pod.kind === "Pod" && pod.spec?.hostNetwork === true && !isFinishedPod(pod);
}

/** Options that select the source of the cluster state: -f PATH (repeatable) or --live. */
export const STATE_OPTIONS: readonly OptionSpec[] = [
  ...REPOSITORY_OPTIONS,
  { name: "live", doc: "Read the configured datastore instead of manifests." },
];

/**
 * Reads the cluster state from -f, to which cluster DNS is added, or from --live.
 *
 * @param namespaces The namespaces to read if the user may not read all. Without any, --live needs the whole cluster.
 * @throws CtlError CTL_USAGE unless exactly one of the two is set, or CTL_INPUT if there is nothing to check.
 */
export async function readClusterState(
  args: Arguments,
  io: CommandIo,
  namespaces: readonly string[] = [],
): Promise<EvaluatedState> {
  return requireEndpoints(await readSelectedState(args, io, withClusterDns, namespaces));
}

/** Like {@link readClusterState}, but accepts a state without endpoints, and adds only what `extend` adds. */
export async function readSelectedState(
  args: Arguments,
  io: CommandIo,
  extend?: (repository: Repository) => Repository,
  namespaces: readonly string[] = [],
): Promise<EvaluatedState> {
  if (!args.has("live")) {
    if (!args.has("file")) throw usageError("Specify -f PATH to read manifests, or --live to read the datastore");
    return readAnalysisState(args.all("file"), args, io, extend);
  }
  if (args.has("file")) throw usageError("-f and --live are mutually exclusive");
  return readLiveState(io, { namespaces });
}

/**
 * Reads -f, or else the datastore, with the resources as they were written. Nothing is assumed, because the flow record
 * has the real pods: the stand-in Pod of a controller is among the resources, but has no key.
 *
 * @param namespaces See {@link readClusterState}. Default: the selected namespace.
 */
export async function readStateWithResources(
  args: Arguments,
  io: CommandIo,
  namespaces?: readonly string[],
): Promise<EvaluatedState & { readonly registrations?: Repository["registrations"] }> {
  if (!args.has("file"))
    return readLiveState(io, { namespaces: namespaces ?? [await selectedNamespace(args, io)], withResources: true });
  if (args.has("live")) throw usageError("-f and --live are mutually exclusive");
  const repository = await readRepository(args.all("file"), repositoryOptions(args, io));
  requireContent(repository, "the input");
  const { standIns = [], others = [] } = Object.groupBy(repository.resources, ({ workload }) =>
    workload ? "standIns" : "others",
  );
  const { resources, updates, problems, notes } = convertRepository({ ...repository, resources: others }, io);
  await reportNotes(notes, io);
  await failUnlessUsable(problems, io);
  return { resources: [...resources, ...standIns], updates, problems, registrations: repository.registrations };
}
