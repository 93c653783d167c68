import { pushAll } from "@bulrush/base";
import { applyResource, type DatastoreWriter, needsUpdate } from "@bulrush/datastore";
import { resourceIdOf } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import pMap from "p-map";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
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
import { withWriter } from "../store/with-writer.ts";
import { printWriteResults, type WriteResult, attemptWrite } from "../store/write-result.ts";
import { groupByDependencyOrder, WRITE_CONCURRENCY } from "../store/write-order.ts";

export const apply: Command = withOutputFormat({
  usage: ["apply -f PATH [--dry-run] [-o FORMAT]"],
  description: [
    "Validate the manifests, then create or replace each resource in the datastore. Nothing is written if any resource is invalid, if a new pool overlaps another pool, or if a new policy names a tier that is neither stored nor in the manifests. Unchanged resources are skipped. Tiers are written before policies.",
    "If metadata.resourceVersion is set, a change fails with a conflict unless the stored resource has that version. Otherwise the latest version is replaced.",
    "If a write fails, the remaining resources are still written and the exit code is 1. With the file datastore, a new resource gets its own file, and a resource that shares a file with others must be changed by editing that file.",
    DATASTORE_HELP,
  ],
  options: [
    FILE_OPTION,
    CONTEXT_NAMESPACE_OPTION,
    { name: "dry-run", doc: "Print the planned changes without writing them." },
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    { description: "Preview the changes", command: "bulrushctl apply -f policies/ --dry-run" },
    { description: "Apply a directory of manifests", command: "bulrushctl apply -f policies/" },
    {
      description: "Edit an existing policy",
      command: "bulrushctl get np web -n shop -o yaml > web.yaml; $EDITOR web.yaml; bulrushctl apply -f web.yaml",
    },
  ],
  async run(args, io, format) {
    const input = await readManifests(args, io, "apply", (loaded) => requireValid(loaded, io));
    const isDryRun = args.has("dry-run");
    const results = await withWriter(io, async (writer, signal) => {
      const conflicts = await findConflicts(writer, input.resources, signal);
      await reportProblems(conflicts, io);
      if (conflicts.length > 0) throw inputError("The manifests conflict with other resources: nothing was written");
      const completed: WriteResult[] = [];
      for (const group of groupByDependencyOrder(
        input.resources.map(({ resource }) => namedFor(resource, writer.type)),
      )) {
        const write = (resource: Resource): Promise<WriteResult> =>
          attemptWrite(resourceIdOf(resource), async () =>
            isDryRun ? planAction(writer, resource, signal) : (await applyResource(writer, resource, signal)).action,
          );
        pushAll(completed, await pMap(group, write, { concurrency: WRITE_CONCURRENCY }));
      }
      return completed;
    });
    return printWriteResults(results, format, isDryRun ? " (dry run)" : "", io);
  },
});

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

async function planAction(
  writer: DatastoreWriter,
  resource: Resource,
  signal: AbortSignal,
): Promise<WriteResult["action"]> {
  const stored = await writer.get(resourceIdOf(resource), signal);
  if (stored === undefined) return "created";
  return needsUpdate(stored, resource) ? "configured" : "unchanged";
}
