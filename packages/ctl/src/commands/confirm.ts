import { formatList } from "@bulrush/base";
import {
  canRollBack,
  expiredRollback,
  readRollback,
  type ResourceId,
  resourceIdOf,
  withRollback,
} from "@bulrush/convert";
import {
  type DatastoreWriter,
  isEquivalent,
  isWriteConflict,
  type StoredResource,
  listStoredPolicies,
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
import { withWriter } from "../store/with-writer.ts";
import { WRITE_CONCURRENCY } from "../store/write-order.ts";
import { printWriteResults, writeGroups, type WriteResult } from "../store/write-result.ts";

export const confirm: Command = withOutputFormat({
  usage: ["confirm [-n NAMESPACE] [-o FORMAT]", "confirm KIND NAME... [-n NAMESPACE]", "confirm -f PATH"],
  description: [
    "Make the changes of `bulrushctl apply --confirm-within` permanent. Without names or -f, confirm the one change that is pending in any namespace, or in -n. If there are pending or expired changes with different deadlines, name the policies.",
    "A change cannot be confirmed after its deadline; apply it again. If any named policy is missing, has expired, or has neither a deadline nor its manifest's spec, nothing is confirmed and the exit code is 1.",
    DATASTORE_HELP,
  ],
  hasPositionals: true,
  options: [
    { ...FILE_OPTION, doc: "Manifests of the policies to confirm: a file, a directory, or - for standard input." },
    RESOURCE_NAMESPACE_OPTION,
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    { description: "Confirm the pending change", command: "bulrushctl confirm" },
    { description: "Confirm the policies of a directory", command: "bulrushctl confirm -f policies/" },
  ],
  async run(args, io, format) {
    const { ids, manifests } = await readSelection(args, io, "confirm");
    const results = await withWriter(io, async (writer, signal) => {
      const selected = ids ? await getAll(writer, ids, signal) : await findPendingChange(writer, args, signal);
      const expired = selected.filter((stored) => deadlineOf(stored) <= Date.now());
      if (expired.length > 0)
        throw inputError(`Too late to confirm ${describe(expired)}: the change was reverted. Apply it again`);
      // The manager removes an expired deadline, so only a manifest can show that a policy without one was not reverted.
      const lost = selected.find((stored, i) => deadlineOf(stored) === Infinity && !hasSpecOf(stored, manifests?.[i]));
      if (lost)
        throw inputError(
          `${objectName(resourceIdOf(lost.resource))} has no change to confirm. If it was reverted, apply it again`,
        );
      const confirmOne = async (stored: StoredResource) => {
        if (deadlineOf(stored) === Infinity) return "unchanged";
        await removeDeadline(writer, stored, signal);
        return "confirmed";
      };
      return writeGroups([selected], ({ resource }) => resourceIdOf(resource), confirmOne);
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
  hasPositionals: true,
  options: [
    { ...FILE_OPTION, doc: "Manifests of the policies to roll back: a file, a directory, or - for standard input." },
    RESOURCE_NAMESPACE_OPTION,
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [{ description: "Undo the trial of a file", command: "bulrushctl rollback -f shop.yaml" }],
  async run(args, io, format) {
    const { ids } = await readSelection(args, io, "roll back");
    const results = await withWriter(io, async (writer, signal) => {
      const selected = ids ?? (await findPendingChange(writer, args, signal)).map((it) => resourceIdOf(it.resource));
      return writeGroups(
        [selected],
        (id) => id,
        (id) => rollBack(writer, id, signal),
      );
    });
    return printWriteResults(results, format, "", io);
  },
});

/** Reads the policy again after a conflict, because the manager writes its status, and reverts it at the deadline. */
async function rollBack(writer: DatastoreWriter, id: ResourceId, signal: AbortSignal): Promise<WriteResult["action"]> {
  for (let retries = 5; ; retries--) {
    const stored = await writer.get(id, signal);
    if (stored === undefined) return "absent";
    const change = expiredRollback(stored.resource, Infinity);
    if (!change && readRollback(stored.resource)) throw inputError("The deadline or previous spec is invalid");
    if (!change) return "unchanged";
    try {
      await revertChange(writer, stored, change.previous, signal, true);
      return change.previous ? "restored" : "deleted";
    } catch (error) {
      if (retries === 0 || !isWriteConflict(error)) throw error;
    }
  }
}

/** Returns the policies that the arguments name, if any, and with -f their manifests in the same order. */
async function readSelection(args: Arguments, io: CommandIo, verb: "confirm" | "roll back") {
  const isNamed = args.has("file") || args.positionals.length > 0;
  const files = args.has("file") && args.positionals.length === 0 && (await readIdentities(args, io, verb));
  const manifests = files ? files.map(({ resource }) => resource).filter(canRollBack) : undefined;
  const named =
    manifests?.map(resourceIdOf) ?? (isNamed ? (await readNamedResources(args, io, verb)).flat() : undefined);
  const ids = named?.filter(({ apiVersion, kind, name }) => canRollBack({ apiVersion, kind, metadata: { name } }));
  if (ids?.length === 0) throw inputError(`Nothing to ${verb}: only policies can have a deadline`);
  return { ids, manifests };
}

/** Fails if the policy has changed since it was read, so that no change is confirmed unseen. A new status is no change. */
export async function removeDeadline(
  writer: Pick<DatastoreWriter, "get" | "update">,
  stored: StoredResource,
  signal: AbortSignal,
  retries = 3,
): Promise<void> {
  try {
    await writer.update(withRollback(stored.resource, undefined), stored.revision, signal);
  } catch (error) {
    const current = retries > 0 && isWriteConflict(error) && (await writer.get(resourceIdOf(stored.resource), signal));
    if (!current || !isEquivalent(current.resource, stored.resource)) throw error;
    await removeDeadline(writer, current, signal, retries - 1);
  }
}

function hasSpecOf({ resource }: StoredResource, manifest: Resource | undefined): boolean {
  return manifest !== undefined && isEquivalent({ ...manifest, spec: resource.spec }, manifest);
}

function deadlineOf({ resource }: StoredResource): number {
  return readRollback(resource)?.deadlineMs ?? Infinity;
}

function describe(policies: readonly StoredResource[]): string {
  return formatList(
    policies.map((stored) => `${objectName(resourceIdOf(stored.resource))} (${formatTimestamp(deadlineOf(stored))})`),
  );
}

function getAll(writer: DatastoreWriter, ids: readonly ResourceId[], signal: AbortSignal): Promise<StoredResource[]> {
  const get = async (id: ResourceId): Promise<StoredResource> => {
    const stored = await writer.get(id, signal);
    if (stored === undefined) throw inputError(`${objectName(id)} does not exist: nothing was confirmed`);
    return stored;
  };
  return pMap(ids, get, { concurrency: WRITE_CONCURRENCY });
}

/** Returns the policies of the only unconfirmed change, which may have expired. */
async function findPendingChange(
  writer: DatastoreWriter,
  args: Arguments,
  signal: AbortSignal,
): Promise<readonly StoredResource[]> {
  const policies = await listStoredPolicies(
    writer,
    signal,
    (kind) => !kind.startsWith("Staged"),
    args.get("namespace"),
  );
  const unconfirmed = policies.filter((stored) => deadlineOf(stored) < Infinity);
  if (unconfirmed.length === 0) throw inputError("No change is waiting for confirmation");
  // Another deadline means another apply, possibly another person's. The caller's own change may be an expired one.
  if (new Set(unconfirmed.map(deadlineOf)).size > 1)
    throw inputError(`Several changes are unconfirmed: ${describe(unconfirmed)}. Name the policies, or use -f`);
  return unconfirmed;
}
