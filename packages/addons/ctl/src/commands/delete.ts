import { datastoreCodeOf, type DatastoreWriter, listStoredPolicies } from "@bulrush/datastore";
import type { ResourceId } from "@bulrush/convert";
import { CALICO_V3, deletionRisk, FORCE_DELETE_ANNOTATION, isCalicoKind, isObject } from "@bulrush/model";
import type { Arguments, Command } from "../cli/command.ts";
import { inputError } from "../errors.ts";
import { FILE_OPTION, RESOURCE_NAMESPACE_OPTION } from "../input/manifests.ts";
import { withOutputFormat } from "../output/format.ts";
import { readNamedResources } from "../store/named-resources.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { withWriter } from "../store/with-writer.ts";
import { printWriteResults, writeGroups } from "../store/write-result.ts";

export const deleteCommand: Command = withOutputFormat({
  usage: [
    "delete KIND NAME... [-n NAMESPACE] [--ignore-not-found] [-o FORMAT]",
    "delete -f PATH [--ignore-not-found] [-o FORMAT]",
  ],
  description: [
    "Delete resources by name, or delete the resources that the manifests identify (their specs are ignored). Nothing is deleted if any document cannot be read. Policies are deleted before tiers. If a resource is missing or cannot be deleted, the remaining resources are still deleted and the exit code is 1.",
    "Deleting ClusterInformation, a built-in tier or a tier that still has policies requires --force. Without their tier, policies are evaluated last, so another tier's Allow rule can override their Deny rules. Without ClusterInformation, agents apply no changes.",
    DATASTORE_HELP,
  ],
  hasPositionals: true,
  options: [
    { ...FILE_OPTION, doc: "Manifests of the resources to delete: a file, a directory, or - for standard input." },
    RESOURCE_NAMESPACE_OPTION,
    { name: "ignore-not-found", doc: "Treat a missing resource as successfully deleted." },
    {
      name: "force",
      doc: `Allow deleting ClusterInformation, built-in tiers and non-empty tiers. On Kubernetes, it first sets the annotation ${FORCE_DELETE_ANNOTATION}.`,
    },
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    { description: "Delete a policy", command: "bulrushctl delete networkpolicy web -n shop" },
    { description: "Delete all resources defined in a directory", command: "bulrushctl delete -f policies/" },
  ],
  async run(args, io, format) {
    const groups = (await readNamedResources(args, io, "delete")).toReversed();
    const results = await withWriter(io, (writer, signal) => {
      const remove = (id: ResourceId) => deleteResource(writer, id, args, signal);
      return writeGroups(groups, (id) => id, remove);
    });
    return printWriteResults(results, format, "", io);
  },
});

async function deleteResource(
  writer: DatastoreWriter,
  id: ResourceId,
  args: Arguments,
  signal: AbortSignal,
): Promise<"deleted" | "absent"> {
  const isGuarded = id.apiVersion === CALICO_V3 && (id.kind === "Tier" || id.kind === "ClusterInformation");
  if (isGuarded && !args.has("force")) await refuseRisk(writer, id, signal);
  try {
    if (isGuarded && args.has("force")) await forceDeletion(writer, id, signal);
    else await writer.delete(id, undefined, signal);
    return "deleted";
  } catch (error) {
    if (datastoreCodeOf(error) === "DATASTORE_NOT_FOUND" && args.has("ignore-not-found")) return "absent";
    throw error;
  }
}

/** @throws CtlError if deleting a Tier or a ClusterInformation requires --force. */
async function refuseRisk(writer: DatastoreWriter, id: ResourceId, signal: AbortSignal): Promise<void> {
  const stored = await writer.get(id, signal);
  // A directory has the built-in objects without storing them.
  if (stored === undefined && writer.type !== "file") return;
  const policies = id.kind === "Tier" ? await listStoredPolicies(writer, signal, isCalicoKind) : [];
  const members = policies.filter(({ resource: { spec } }) => isObject(spec) && spec["tier"] === id.name);
  const risk = deletionRisk(stored?.resource ?? { kind: id.kind, metadata: { name: id.name } }, members.length);
  if (risk !== undefined) throw inputError(`${risk}; --force deletes it anyway`);
}

/** Deletes an object that Typha's webhook protects. If that fails, the object is protected again. */
async function forceDeletion(writer: DatastoreWriter, id: ResourceId, signal: AbortSignal): Promise<void> {
  try {
    await writer.annotate?.(id, FORCE_DELETE_ANNOTATION, "true", signal);
  } catch (error) {
    // A user who may not patch can still delete an empty tier. Any refusal by the webhook names the annotation.
    if (datastoreCodeOf(error) !== "DATASTORE_UNAUTHORIZED") throw error;
    return writer.delete(id, undefined, signal);
  }
  try {
    await writer.delete(id, undefined, signal);
  } catch (error) {
    await writer.annotate?.(id, FORCE_DELETE_ANNOTATION, null, signal);
    throw error;
  }
}
