import { isDraft } from "@bulrush/analysis/suggest";
import { formatList } from "@bulrush/base";
import {
  datastoreConfigFromEnvironment,
  applyResource,
  budgetFromEnvironment,
  type StoredResource,
} from "@bulrush/datastore";
import { readRollback, resourceIdOf } from "@bulrush/convert";
import { fieldsOf, formatTimestamp, isObject, objectName, type Resource } from "@bulrush/model";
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
import { writeMessage } from "../output/wrap.ts";
import { findPoolConflicts } from "../store/conflicts.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { namedFor } from "../store/exportable.ts";
import { findInstallation, isManagerDisabled } from "../cluster/installation.ts";
import { needsDirectory } from "../standalone/find-host.ts";
import { withDeadline } from "../store/rollback.ts";
import { withWriter } from "../store/with-writer.ts";
import { printWriteResults, writeGroups, type WriteResult } from "../store/write-result.ts";
import { groupByDependencyOrder } from "../store/write-order.ts";

const NAME_IS_TAKEN = "A stored policy that is not a draft has this name. Rename the draft, or use --force-conflicts";

export const apply: Command = withOutputFormat({
  usage: ["apply -f PATH [--confirm-within DURATION] [--force-conflicts] [--dry-run] [-o FORMAT]"],
  description: [
    "Validate the manifests, then create or update each resource in the datastore. Nothing is written if any resource is invalid or fails a dry run, which on Kubernetes includes permissions and admission control, if a namespace would exceed its budget, if a new pool overlaps another pool, or if a new policy names a tier that is neither stored nor in the manifests. Unchanged resources are skipped. Tiers are written before policies.",
    "If metadata.resourceVersion is set, a change fails with a conflict unless the stored resource has that version. Otherwise the spec is replaced, and the labels and annotations of other writers are kept.",
    "On Kubernetes, the write is a server-side apply. It fails if it would change or remove a field that another tool, such as Helm, manages. Fields that you set with kubectl apply are yours.",
    "If a write fails nevertheless, the remaining resources are still written and the exit code is 1. With the file datastore, a new resource gets its own file, and a resource that shares a file with others must be changed by editing that file.",
    "With --confirm-within, every agent returns the changed policies to their last confirmed version at the deadline, unless you run `bulrushctl confirm` first. Nothing is written if the manifests would change anything but policies and new tiers. New tiers and staged policies are not reverted. Without a manager, the datastore keeps an expired change until you run `bulrushctl rollback`.",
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
    const isDryRun = args.has("dry-run");
    const force = args.has("force-conflicts");
    // Ask before the write, because the change may cut this command off from the API server.
    const rollbackNotice = confirmWithinMs !== undefined && !isDryRun ? await findRollbackNotice(args, io) : undefined;
    // Annotations have a resolution of one second.
    const deadlineMs = confirmWithinMs && Math.ceil((Date.now() + confirmWithinMs) / 1000) * 1000;
    const unconfirmed = new Set<Resource>();
    const permanent = new Set<string>();
    const untyped = new Set(input.resources.filter((entry) => entry.hasImpliedTypes).map(({ resource }) => resource));
    const results = await withWriter(io, async (writer, signal) => {
      const conflicts = await findPoolConflicts(writer, input.resources, budgetFromEnvironment(io.env), signal);
      await reportProblems(conflicts, io);
      if (conflicts.length > 0) throw inputError("The manifests conflict with other resources: nothing was written");
      const groups = groupByDependencyOrder(input.resources.map(({ resource }) => namedFor(resource, writer.type)));
      const write = async (resource: Resource, isDryRun: boolean): Promise<WriteResult["action"]> => {
        let written = resource;
        const prepare = (stored?: StoredResource): Resource => {
          // suggest may not have seen the stored policy, such as a newer one.
          if (!force && stored && isDraft(resource) && !isDraft(stored.resource)) throw inputError(NAME_IS_TAKEN);
          written = withDeadline(resource, stored, deadlineMs);
          return writer.apply && untyped.has(resource) ? withoutTypes(written) : written;
        };
        const { action } = await applyResource(writer, resource, signal, { prepare, force, isDryRun });
        if (!isDryRun && readRollback(written)) unconfirmed.add(resource);
        else if (!isDryRun && action !== "unchanged") permanent.add(objectName(resourceIdOf(resource)));
        return action;
      };
      const created = new Set<string>();
      const planned = await writeGroups(groups, resourceIdOf, async (resource) => {
        // The API server refuses the dry run of a resource whose prerequisite does not exist yet.
        const isEarly = writer.apply && prerequisitesOf(resource).some((name) => created.has(name));
        if (isEarly) withDeadline(resource, undefined, deadlineMs);
        const action = isEarly ? "created" : await write(resource, true);
        const { kind, namespace, name } = resourceIdOf(resource);
        if (action === "created") created.add(`${kind}/${namespace}/${name}`);
        return action;
      });
      if (isDryRun) return planned;
      const refused = planned.filter(({ action }) => action === "failed");
      if (refused.length === 0) return writeGroups(groups, resourceIdOf, (resource) => write(resource, false));
      await printWriteResults(refused, format, "", io);
      throw inputError(`${refused.length} of ${planned.length} resources were refused: nothing was written`);
    });
    const exitCode = await printWriteResults(results, format, isDryRun ? " (dry run)" : "", io);
    if (deadlineMs && !isDryRun && (unconfirmed.size > 0 || exitCode === 0)) {
      await io.out.flush();
      if (permanent.size > 0)
        await writeMessage(
          io.err,
          `These changes have no deadline, and a rollback keeps them: ${formatList([...permanent])}.`,
        );
      await io.err.write(
        unconfirmed.size === 0
          ? "No policy changed, so nothing will be reverted.\n"
          : `Run "bulrushctl confirm" before ${formatTimestamp(deadlineMs)}, or the change will be reverted.\nTo revert it now, run "bulrushctl rollback".\n`,
      );
      if (unconfirmed.size > 0 && rollbackNotice !== undefined) await io.err.write(`${rollbackNotice}\n`);
      const [namespace, ...others] = new Set(Array.from(unconfirmed, ({ metadata }) => metadata.namespace));
      if (namespace !== undefined && others.length === 0)
        await io.err.write(`If you may not read other namespaces, add "-n ${namespace}".\n`);
    }
    return exitCode;
  },
});

/** Returns what the user must do after a revert if no manager restores the stored policy. */
async function findRollbackNotice(args: Arguments, io: CommandIo): Promise<string | undefined> {
  if (needsDirectory(io.env)) return undefined;
  const { type } = datastoreConfigFromEnvironment(io.env);
  const revert = "Agents revert the change at the deadline";
  const remedy = 'the stored policy then needs "bulrushctl rollback"';
  // Nothing in etcd says whether a manager runs.
  if (type === "etcdv3") return `${revert}. Unless you run a manager, ${remedy}.`;
  if (type !== "kubernetes") return undefined;
  const isDisabled = await findInstallation(args, io).then(isManagerDisabled, () => false);
  return isDisabled ? `The manager is disabled. ${revert}, but ${remedy}.` : undefined;
}

/** Leaves a Calico policy's `types` to the writer, which stores them only in an API group that needs them. */
function withoutTypes(policy: Resource): Resource {
  const { types: _, ...spec } = fieldsOf(policy.spec);
  return { ...policy, spec };
}

function confirmWithinMsOf(args: Arguments): number | undefined {
  const text = args.get("confirm-within");
  const ms = text === undefined ? undefined : parseDurationOption("confirm-within", text);
  if (ms === 0) throw usageError("--confirm-within must be longer than 0");
  return ms;
}

/** Returns what Kubernetes requires before it creates a resource, each as `KIND/NAMESPACE/NAME`. */
function prerequisitesOf(resource: Resource): string[] {
  const { kind, namespace } = resourceIdOf(resource);
  const account = (isObject(resource.spec) && (resource.spec["serviceAccountName"] as string)) || "default";
  return [`Namespace//${namespace}`, ...(kind === "Pod" ? [`ServiceAccount/${namespace}/${account}`] : [])];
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
