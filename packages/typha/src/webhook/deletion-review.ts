/** Decides deletions of Tiers and of the ClusterInformation. See docs/reference/admission.md#deletions. */
import { type Clock, sleep } from "@bulrush/base";
import { deletionRisk, FORCE_DELETE_ANNOTATION } from "@bulrush/model";
import type { DatastoreConnection } from "../pipeline/datastore-connection.ts";
import type { Pipeline } from "../pipeline/pipeline.ts";
import type { Deleted } from "./review.ts";

interface Sources {
  readonly clock: Clock;
  readonly pipeline: Pick<Pipeline, "isLocked" | "tiers" | "throttledPaths">;
  readonly datastore?: Pick<DatastoreConnection, "ignoresApiGroup">;
}

/** Tools delete a Tier right after its policies. Typha waits this long to hear of those deletions before it refuses. */
const CATCH_UP_MS = 1000;
const POLL_MS = 50;

/** Returns why a deletion is refused, with the remedy, or undefined if it is allowed. Rejects only if `signal` aborts. */
export async function reviewDeletion(
  deleted: Deleted,
  sources: Sources,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { clock, pipeline, datastore } = sources;
  const { apiVersion, kind, metadata } = deleted;
  const currentRisk = (): string | undefined => {
    // A namespace's write rate can delay deletions for longer than the API server waits for this review.
    const policies = pipeline.tiers.countWithout(metadata.name, pipeline.throttledPaths("deletions"));
    return pipeline.isLocked ? undefined : deletionRisk(deleted, policies);
  };
  if (currentRisk() === undefined || (await datastore?.ignoresApiGroup(apiVersion, signal))) return undefined;

  const dependsOnPolicies = deletionRisk(deleted, 0) === undefined;
  const deadlineMs = clock.monotonicMs() + CATCH_UP_MS;
  while (dependsOnPolicies && currentRisk() !== undefined && clock.monotonicMs() < deadlineMs)
    await sleep(clock, POLL_MS, signal);
  const risk = currentRisk();
  if (risk === undefined) return undefined;
  const [group] = apiVersion.split("/");
  const command = `kubectl annotate ${kind.toLowerCase()}.${group} ${metadata.name} ${FORCE_DELETE_ANNOTATION}=true`;
  return `${risk}. To delete it anyway, first run: ${command}`;
}
