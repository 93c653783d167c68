import { formatList } from "@bulrush/base";
import { canRollBack, expiredRollback, readRollback, resourceIdOf, withRollback } from "@bulrush/convert";
import {
  type DatastoreWriter,
  isEquivalent,
  type StoredResource,
  retryConflicts,
  revertChange,
} from "@bulrush/datastore";
import { formatTimestamp, objectName, type Resource } from "@bulrush/model";
import pMap from "p-map";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { FILE_OPTION, readIdentities, RESOURCE_NAMESPACE_OPTION } from "../input/manifests.ts";
import { withOutputFormat } from "../output/format.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { readNamedResources } from "../store/named-resources.ts";
import { listVisiblePolicies } from "../store/visible-policies.ts";
import { withWriter } from "../store/with-writer.ts";
import { groupByDependencyOrder, WRITE_CONCURRENCY } from "../store/write-order.ts";
import { printWriteResults, writeGroups, type WriteResult } from "../store/write-result.ts";

type Action = WriteResult["action"];

const idOf = ({ resource }: StoredResource) => resourceIdOf(resource);
const deadlineOf = ({ resource }: StoredResource): number => readRollback(resource)?.deadlineMs ?? Infinity;

/** How both commands select policies. */
const SELECTION = {
  hasPositionals: true,
  options: [
    { ...FILE_OPTION, doc: "Manifests of the policies: a file, a directory, or - for standard input." },
    RESOURCE_NAMESPACE_OPTION,
  ],
  formats: ["text", "json", "ndjson", "yaml"],
} as const;

export const confirm: Command = withOutputFormat({
  usage: ["confirm [-n NAMESPACE] [-o FORMAT]", "confirm KIND NAME... [-n NAMESPACE]", "confirm -f PATH"],
  description: [
    "Make the changes of `bulrushctl apply --confirm-within` permanent. Without names or -f, confirm the one change that is pending in any namespace, or in -n. If you may not list all namespaces, the default is your context's. If there are pending or expired changes with different deadlines, name the policies.",
    "On Kubernetes, the policies are handed back: Helm or kubectl can then change and remove their rules without a conflict. With -f, this includes the policies that have no deadline.",
    "A change cannot be confirmed after its deadline; apply it again. If any named policy is missing, has expired, or has neither a deadline nor its manifest's spec, nothing is confirmed and the exit code is 1.",
    DATASTORE_HELP,
  ],
  ...SELECTION,
  examples: [
    { description: "Confirm the pending change", command: "bulrushctl confirm" },
    { description: "Confirm the policies of a directory", command: "bulrushctl confirm -f policies/" },
  ],
  async run(args, io, format) {
    const named = await readSelection(args, io, "confirm");
    const results = await withWriter(io, async (writer, signal) => {
      const selected = named ? await getAll(writer, named, signal) : await findPendingChange(writer, args, io, signal);
      const expired = selected.filter((stored) => deadlineOf(stored) <= Date.now());
      if (expired.length > 0)
        throw inputError(`Too late to confirm ${describe(expired)}: the change was reverted. Apply it again`);
      // The manager removes an expired deadline, so only a manifest can show that a policy without one was not reverted.
      const lost = selected.find((stored, i) => deadlineOf(stored) === Infinity && !hasSpecOf(stored, named?.[i]));
      if (lost)
        throw inputError(`${objectName(idOf(lost))} has no change to confirm. If it was reverted, apply it again`);
      return writeGroups([selected], idOf, (stored) => removeDeadline(writer, stored, signal));
    });
    return printWriteResults(results, format, "", io);
  },
});

export const rollback: Command = withOutputFormat({
  usage: ["rollback [-n NAMESPACE] [-o FORMAT]", "rollback KIND NAME... [-n NAMESPACE]", "rollback -f PATH"],
  description: [
    "Undo the changes of `bulrushctl apply --confirm-within` without waiting for the deadline: delete the policies that they created, and restore the spec, labels and annotations of the others. Policies are selected as by `bulrushctl confirm`.",
    "A policy without an unconfirmed change is left as it is, and reported as unchanged.",
    DATASTORE_HELP,
  ],
  ...SELECTION,
  examples: [{ description: "Undo the trial of a file", command: "bulrushctl rollback -f shop.yaml" }],
  async run(args, io, format) {
    const named = await readSelection(args, io, "roll back");
    const results = await withWriter(io, async (writer, signal) => {
      const selected = named ?? (await findPendingChange(writer, args, io, signal)).map(({ resource }) => resource);
      // The manager may write a policy's status, or revert it, between the read and the write.
      const revert = (policy: Resource) => retryConflicts(() => rollBack(writer, policy, signal));
      return writeGroups(groupByDependencyOrder(selected).toReversed(), resourceIdOf, revert);
    });
    return printWriteResults(results, format, "", io);
  },
});

async function rollBack(writer: DatastoreWriter, policy: Resource, signal: AbortSignal): Promise<Action> {
  const stored = await writer.get(resourceIdOf(policy), signal);
  if (stored === undefined) return "absent";
  const change = expiredRollback(stored.resource, Infinity);
  if (!change && readRollback(stored.resource)) throw inputError("The deadline or previous spec is invalid");
  if (!change) return "unchanged";
  await revertChange(writer, stored, change.previous, signal);
  return change.previous ? "restored" : "deleted";
}

/** Returns the policies that the arguments name, if any. Only those from -f have a spec. */
async function readSelection(
  args: Arguments,
  io: CommandIo,
  verb: "confirm" | "roll back",
): Promise<Resource[] | undefined> {
  if (!args.has("file") && args.positionals.length === 0) return undefined;
  const ids = args.positionals.length > 0 && (await readNamedResources(args, io, verb)).flat();
  const named: Resource[] = ids
    ? ids.map(({ apiVersion, kind, ...metadata }) => ({ apiVersion, kind, metadata }))
    : (await readIdentities(args, io, verb)).map(({ resource }) => resource);
  if (!named.some(canRollBack)) throw inputError(`Nothing to ${verb}: only policies can have a deadline`);
  return named.filter(canRollBack);
}

/** Fails if the policy has changed since it was read, so that no change is confirmed unseen. A new status is no change. */
export async function removeDeadline(
  writer: Pick<DatastoreWriter, "get" | "update" | "confirm">,
  seen: StoredResource,
  signal: AbortSignal,
): Promise<Action> {
  const isPending = deadlineOf(seen) < Infinity;
  return retryConflicts<Action>(async () => {
    const stored = await writer.get(idOf(seen), signal);
    if (!stored || !isEquivalent(stored.resource, seen.resource)) throw inputError("Another write has just changed it");
    // Bulrush may also own the fields of a policy without a deadline, such as one that was confirmed with kubectl.
    if (writer.confirm) await writer.confirm(idOf(stored), stored.revision, signal);
    else if (isPending) await writer.update(withRollback(stored.resource, undefined), stored.revision, signal);
    return isPending ? "confirmed" : "unchanged";
  });
}

function hasSpecOf({ resource }: StoredResource, manifest: Resource | undefined): boolean {
  return manifest?.spec !== undefined && isEquivalent({ ...manifest, spec: resource.spec }, manifest);
}

function describe(policies: readonly StoredResource[]): string {
  return formatList(policies.map((stored) => `${objectName(idOf(stored))} (${formatTimestamp(deadlineOf(stored))})`));
}

function getAll(writer: DatastoreWriter, named: readonly Resource[], signal: AbortSignal): Promise<StoredResource[]> {
  const get = async (policy: Resource): Promise<StoredResource> => {
    const stored = await writer.get(resourceIdOf(policy), signal);
    if (stored) return stored;
    throw inputError(`${objectName(resourceIdOf(policy))} does not exist: nothing was confirmed`);
  };
  return pMap(named, get, { concurrency: WRITE_CONCURRENCY });
}

/** Returns the policies of the only unconfirmed change, which may have expired. */
async function findPendingChange(
  writer: DatastoreWriter,
  args: Arguments,
  io: CommandIo,
  signal: AbortSignal,
): Promise<readonly StoredResource[]> {
  const isEnforced = (kind: string): boolean => !kind.startsWith("Staged");
  const policies = await listVisiblePolicies(writer, args, io, signal, isEnforced, args.get("namespace"));
  const unconfirmed = policies.filter((stored) => deadlineOf(stored) < Infinity);
  if (unconfirmed.length === 0) throw inputError("No change is waiting for confirmation");
  // Another deadline means another apply, possibly another person's. The caller's own change may be an expired one.
  if (new Set(unconfirmed.map(deadlineOf)).size > 1)
    throw inputError(`Several changes are unconfirmed: ${describe(unconfirmed)}. Name the policies, or use -f`);
  return unconfirmed;
}
