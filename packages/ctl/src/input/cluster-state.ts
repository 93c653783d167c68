import { setOrDelete, systemClock } from "@bulrush/base";
import { createSyncer, openDatastore } from "@bulrush/datastore";
import type { Input } from "@bulrush/analysis/diff";
import { type Repository, type RepositoryResource, withClusterDns } from "@bulrush/analysis/repository";
import { isFinishedPod, type Problem, profileName } from "@bulrush/convert";
import { type HostEndpointSettings, type PodResource, stateInEffect, type Update } from "@bulrush/model";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { reportNotes } from "../cli/report.ts";
import { inputError, usageError } from "../errors.ts";
import { findDatastore } from "../standalone/find-host.ts";
import { affectsEnforcement, reportProblems } from "./manifests.ts";
import { readAnalysisState, REPOSITORY_OPTIONS, requireEndpoints, rollbackNotes } from "./repository.ts";

/** The cluster state that flows are evaluated against, from manifests or a datastore. */
export interface ClusterState {
  /** The v1 key-value pairs that the Felix syncer produces. */
  readonly updates: readonly Update[];
  /** The manifest resources from which the cluster state was built. Empty if it was read from a datastore. */
  readonly resources: readonly RepositoryResource[];
  /**
   * Validation problems in the manifests. Empty if the state came from a datastore: invalid resources are then replaced
   * by the same fail-closed fallbacks that the agents enforce.
   */
  readonly problems: readonly Problem[];
  /** The settings of a datastore's automatic host endpoints. Those of manifests are in `resources`. */
  readonly hostEndpointSettings?: HostEndpointSettings | undefined;
}

/** Returns a state for the analyses that consider peers outside it. */
export function analysisInput({ updates, resources }: ClusterState): Input {
  const [assumed, written] = [new Set<string>(), new Set<string>()];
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

const TIMEOUT_MS = 600_000;

/** Options that select the source of the cluster state: -f PATH (repeatable) or --live. */
export const STATE_OPTIONS: readonly OptionSpec[] = [
  ...REPOSITORY_OPTIONS,
  { name: "live", doc: "Read the configured datastore instead of manifests." },
];

/**
 * Reads the cluster state from -f, to which cluster DNS is added, or from --live.
 *
 * @throws CtlError CTL_USAGE unless exactly one of the two is set, or CTL_INPUT if there is nothing to check.
 */
export async function readClusterState(args: Arguments, io: CommandIo): Promise<ClusterState> {
  return requireEndpoints(await readSelectedState(args, io, withClusterDns));
}

/** Like {@link readClusterState}, but accepts a state without endpoints, and adds only what `extend` adds. */
export async function readSelectedState(
  args: Arguments,
  io: CommandIo,
  extend?: (repository: Repository) => Repository,
): Promise<ClusterState> {
  if (!args.has("live")) {
    if (!args.has("file")) throw usageError("Specify -f PATH to read manifests, or --live to read the datastore");
    return readAnalysisState(args.all("file"), args, io, extend);
  }
  if (args.has("file")) throw usageError("-f and --live are mutually exclusive");
  return readLiveState(io);
}

/** Reads a snapshot of the configured datastore through the Felix syncer. Throws CTL_INPUT after ten minutes. */
export async function readLiveState(io: CommandIo): Promise<ClusterState> {
  const clock = systemClock({ keepAlive: true });
  const config = await findDatastore(io);
  const driver = await openDatastore(config, { clock });
  const updatesByPath = new Map<string, Update>();
  const inSync = Promise.withResolvers<void>();
  const syncer = createSyncer("felix", {
    driver,
    clock,
    budget: config.budget,
    callbacks: {
      onUpdates(updates) {
        for (const update of updates)
          setOrDelete(updatesByPath, update.path, update.value === undefined ? undefined : update);
      },
      onStatusUpdated(status) {
        if (status === "in-sync") inSync.resolve();
      },
    },
  });
  const reasons = (): string[] =>
    syncer.report().flatMap(({ kind, reason }) => (reason === undefined ? [] : [`${kind}: ${reason}`]));
  const describe = (): string => `Reading the datastore: ${updatesByPath.size} keys so far. ${reasons()[0] ?? ""}`;
  const cancel = clock.after(TIMEOUT_MS, () => {
    inSync.reject(inputError(`Timed out reading the datastore after ${TIMEOUT_MS / 1000} s. ${reasons().join("; ")}`));
  });
  try {
    syncer.start();
    await withProgress(io.err, clock, describe, inSync.promise);
    await reportProblems(syncer.problems().filter(affectsEnforcement), io);
    const [updates, nowMs] = [[...updatesByPath.values()], clock.nowMs()];
    await reportNotes(rollbackNotes(updates, nowMs), io);
    const hostEndpointSettings = syncer.hostEndpointSettings();
    return { updates: stateInEffect(updates, nowMs), resources: [], problems: [], hostEndpointSettings };
  } finally {
    cancel();
    await syncer.stop();
    await driver.close();
  }
}
