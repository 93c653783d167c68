import {
  assumeCluster,
  planPodAddresses,
  type Repository,
  withUpdatedBackends,
  writtenName,
} from "@bulrush/analysis/repository";
import type { Problem } from "@bulrush/convert";
import { type Policy, rollbackOf, sameValue } from "@bulrush/model";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { unreadText } from "../cluster/access.ts";
import type { EvaluatedState } from "../input/cluster-state.ts";
import { convertRepository, rollbackNotes } from "../input/repository.ts";
import { fieldChanges } from "./fields.ts";
import { type ChangeInputs, omissions } from "./omissions.ts";
import { withRunningPods } from "./running-pods.ts";
import { applyChange, missingFrom, withStoredVersions } from "./state-change.ts";

/** Two states to compare, with the notes and problems of their manifests. */
export interface States extends Pick<Repository, "notes" | "problems"> {
  readonly before: EvaluatedState;
  readonly after: EvaluatedState;
  /** The baseline with the names that recorded connections have, if `before` gives workloads their new names. */
  readonly recorded?: EvaluatedState;
  /** The changes to resources that the states do not reflect. */
  readonly incomplete: readonly string[];
}

/** Converts the manifests of the baseline, of -f and of --delete to the states before and after the change. */
export async function readStates(
  inputs: Omit<ChangeInputs, "prune">,
  live: EvaluatedState | undefined,
  args: Arguments,
  io: CommandIo,
): Promise<States> {
  const prune = args.has("prune");
  const changedResources = [...inputs.applied.resources, ...inputs.removed.resources];
  const allResources = [...inputs.baseline.resources, ...changedResources];
  const addresses = planPodAddresses([
    ...allResources.map(({ resource }) => resource),
    ...(live?.updates ?? []).map(({ key, value }) => ({ kind: key.type, spec: value })),
  ]);
  const against = convertRepository(assumeCluster(inputs.baseline, { addresses }), io);
  const before = live ? await withStoredVersions(live, changedResources, io) : against;
  const placeInCluster = (input: Repository): Repository =>
    withRunningPods(assumeCluster(input, { addresses }), before);
  const applied = convertRepository(placeInCluster(inputs.applied), io);
  const removed = placeInCluster(inputs.removed);

  const missing = missingFrom(before.updates, removed.resources).map(
    (entry) => `Cannot delete ${writtenName(entry)}: the baseline does not have it`,
  );
  const notes = [...against.notes, ...applied.notes, ...inputs.removed.notes, ...missing];
  const problems = [...against.problems, ...applied.problems, ...removed.problems];
  // The reader's own errors are covered by the files that it lists as skipped.
  const conversionProblems = ({ problems }: Repository, input: Repository): readonly Problem[] =>
    problems.slice(input.problems.length);
  const incomplete = omissions(
    { ...inputs, prune },
    { baseline: conversionProblems(against, inputs.baseline), applied: conversionProblems(applied, inputs.applied) },
  );
  const after: EvaluatedState = prune
    ? { ...applied, updates: withUpdatedBackends(before.updates, applied.updates) }
    : applyChange(before, { apply: applied.resources, remove: removed.resources }, live !== undefined, io);
  const fields = fieldChanges(before, after, { hasManifests: !live, followsServices: !args.has("recorded-only") });
  const unread = live?.unread && !args.has("recorded-only") ? [unreadText(live.unread)] : [];
  return {
    before,
    after,
    incomplete: [...incomplete, ...unread, ...fields, ...unseenRollbacks(before, after)],
    notes,
    problems,
  };
}

/** Describes the policies that will revert to something other than the baseline, which the comparison does not cover. */
function unseenRollbacks(before: EvaluatedState, after: EvaluatedState): string[] {
  const baseline = new Map(before.updates.map(({ path, value }) => [path, value as Policy]));
  const unseen = after.updates.filter((update) => {
    const rollback = rollbackOf(update);
    const old = baseline.get(update.path);
    if (rollback === undefined) return false;
    const oldWithoutRollback = old && { ...old, rollback: undefined };
    if (sameValue(rollback.previous, oldWithoutRollback)) return false;
    const isAlreadyPending = old?.rollback && sameValue(rollback.previous, old.rollback.previous);
    return !isAlreadyPending;
  });
  return rollbackNotes(unseen, Date.now()).map((note) => `${note}, and the baseline does not have that state`);
}
