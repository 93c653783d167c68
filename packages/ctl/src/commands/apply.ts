import { isDraft } from "@bulrush/analysis/suggest";
import { messageOf } from "@bulrush/base";
import { applyResource, budgetFromEnvironment, type DatastoreWriter, type StoredResource } from "@bulrush/datastore";
import { type ManifestResource, type Problem, problemOf, readRollback, resourceIdOf } from "@bulrush/convert";
import { errorAt, formatTimestamp, type Resource } from "@bulrush/model";
import pMap from "p-map";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parseDurationOption } from "../cli/option-values.ts";
import { inputError, usageError } from "../errors.ts";
import { validateManifests } from "../input/validation.ts";
import {
  FILE_OPTION,
  CONTEXT_NAMESPACE_OPTION,
  type ManifestInput,
  readManifests,
  reportProblems,
} from "../input/manifests.ts";
import { withOutputFormat } from "../output/format.ts";
import { findConflicts } from "../store/conflicts.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { namedFor } from "../store/exportable.ts";
import { withDeadline } from "../store/rollback.ts";
import { withWriter } from "../store/with-writer.ts";
import { printWriteResults, writeGroups, type WriteResult } from "../store/write-result.ts";
import { groupByDependencyOrder, WRITE_CONCURRENCY } from "../store/write-order.ts";

export const apply: Command = withOutputFormat({
  usage: ["apply -f PATH [--confirm-within DURATION] [--force-conflicts] [--dry-run] [-o FORMAT]"],
  description: [
    "Validate the manifests, then create or update each resource in the datastore. Nothing is written if any resource is invalid, if a namespace would exceed its budget, if a new pool overlaps another pool, or if a new policy names a tier that is neither stored nor in the manifests. Unchanged resources are skipped. Tiers are written before policies.",
    "If metadata.resourceVersion is set, a change fails with a conflict unless the stored resource has that version. Otherwise the spec is replaced, and the labels and annotations of other writers are kept.",
    "On Kubernetes, the write is a server-side apply. It fails if it would change or remove a field that another tool, such as Helm, manages. Fields that you set with kubectl apply are yours.",
    "If a write fails, the remaining resources are still written and the exit code is 1. With the file datastore, a new resource gets its own file, and a resource that shares a file with others must be changed by editing that file.",
    "With --confirm-within, every agent returns the changed policies to their last confirmed version at the deadline, unless you run `bulrushctl confirm` first. Nothing is written if the manifests would change anything but policies and new tiers.",
    DATASTORE_HELP,
  ],
  options: [
    FILE_OPTION,
    CONTEXT_NAMESPACE_OPTION,
    {
      name: "confirm-within",
      value: "DURATION",
      doc: "Revert the changes unless they are confirmed within this time, such as 5m.",
    },
    { name: "force-conflicts", doc: "Take over another tool's fields, or let a draft replace another policy." },
    { name: "dry-run", doc: "Print the planned changes without writing them." },
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    { description: "Preview the changes", command: "bulrushctl apply -f policies/ --dry-run" },
    { description: "Apply a directory of manifests", command: "bulrushctl apply -f policies/" },
    { description: "Try a change with a way back", command: "bulrushctl apply -f policies/ --confirm-within 5m" },
    {
      description: "Edit an existing policy",
      command: "bulrushctl get np web -n shop -o yaml > web.yaml; $EDITOR web.yaml; bulrushctl apply -f web.yaml",
    },
  ],
  async run(args, io, format) {
    const confirmWithinMs = confirmWithinMsOf(args);
    const input = await readManifests(args, io, "apply", (loaded) => requireValid(loaded, io));
    const [isDryRun, force] = [args.has("dry-run"), args.has("force-conflicts")];
    // Annotations have a resolution of one second.
    const deadlineMs = confirmWithinMs && Math.ceil((Date.now() + confirmWithinMs) / 1000) * 1000;
    let unconfirmed = 0;
    const results = await withWriter(io, async (writer, signal) => {
      const conflicts = await findConflicts(writer, input.resources, budgetFromEnvironment(io.env), signal);
      await reportProblems(conflicts, io);
      if (conflicts.length > 0) throw inputError("The manifests conflict with other resources: nothing was written");
      const taken = force ? [] : await findTakenNames(writer, input.resources, signal);
      await reportProblems(taken, io);
      if (taken.length > 0) throw inputError("A draft would replace another policy: nothing was written");
      const irreversible = deadlineMs ? await findIrreversible(writer, input.resources, deadlineMs, signal) : [];
      await reportProblems(irreversible, io);
      if (irreversible.length > 0) throw inputError("Some changes could not be reverted: nothing was written");
      const write = async (resource: Resource): Promise<WriteResult["action"]> => {
        let written = resource;
        const prepare = (stored?: StoredResource): Resource => (written = withDeadline(resource, stored, deadlineMs));
        const { action } = await applyResource(writer, resource, signal, { prepare, force, isDryRun });
        if (readRollback(written)) unconfirmed++;
        return action;
      };
      const named = input.resources.map(({ resource }) => namedFor(resource, writer.type));
      return writeGroups(groupByDependencyOrder(named), resourceIdOf, write);
    });
    const exitCode = await printWriteResults(results, format, isDryRun ? " (dry run)" : "", io);
    if (deadlineMs && !isDryRun && (unconfirmed > 0 || exitCode === 0)) {
      await io.out.flush();
      await io.err.write(
        unconfirmed === 0
          ? "No policy changed, so nothing will be reverted.\n"
          : `Run "bulrushctl confirm" before ${formatTimestamp(deadlineMs)}, or the change will be reverted.\nTo revert it now, run "bulrushctl rollback".\n`,
      );
    }
    return exitCode;
  },
});

function confirmWithinMsOf(args: Arguments): number | undefined {
  const text = args.get("confirm-within");
  const ms = text === undefined ? undefined : parseDurationOption("confirm-within", text);
  if (ms === 0) throw usageError("--confirm-within must be longer than 0");
  return ms;
}

/** Returns an error for each draft whose name belongs to a policy that `suggest` did not see, such as a newer one. */
async function findTakenNames(
  writer: DatastoreWriter,
  manifests: readonly ManifestResource[],
  signal: AbortSignal,
): Promise<Problem[]> {
  const message = "A stored policy that is not a draft has this name. Rename the draft, or use --force-conflicts";
  const check = async ({ resource, source }: ManifestResource): Promise<Problem[]> => {
    const id = resourceIdOf(resource);
    const stored = isDraft(resource) && (await writer.get(id, signal));
    return stored && !isDraft(stored.resource) ? [problemOf(id, errorAt(["metadata", "name"], message), source)] : [];
  };
  return (await pMap(manifests, check, { concurrency: WRITE_CONCURRENCY })).flat();
}

/** Returns an error for each manifest whose change could not be reverted. */
async function findIrreversible(
  writer: DatastoreWriter,
  manifests: readonly ManifestResource[],
  deadlineMs: number,
  signal: AbortSignal,
): Promise<Problem[]> {
  const check = async ({ resource, source }: ManifestResource): Promise<Problem[]> => {
    const stored = await writer.get(resourceIdOf(resource), signal);
    try {
      withDeadline(resource, stored, deadlineMs);
      return [];
    } catch (error) {
      return [problemOf(resourceIdOf(resource), errorAt([], messageOf(error)), source)];
    }
  };
  return (await pMap(manifests, check, { concurrency: WRITE_CONCURRENCY })).flat();
}

/** Prints every problem and warning. Unlike the other commands, apply also rejects errors that agents would tolerate. */
async function requireValid(input: ManifestInput, io: CommandIo): Promise<void> {
  const { validations, problems } = validateManifests(input);
  // The datastore decides whether a tier is missing or a pool overlaps, so findConflicts() reports those.
  await reportProblems(
    problems.filter(({ code }) => code !== "missing-tier" && code !== "overlapping-pools"),
    io,
  );
  const invalidCount = validations.filter(({ valid }) => !valid).length;
  if (invalidCount > 0)
    throw inputError(`${invalidCount} of ${validations.length} resources are invalid: nothing was written`);
}
