import { datastoreCodeOf, type DatastoreWriter, listStoredPolicies } from "@bulrush/datastore";
import type { ResourceId } from "@bulrush/convert";
import { BUILT_IN_TIERS, CALICO_V3, isCalicoKind, isObject } from "@bulrush/model";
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
    "Deleting ClusterInformation, a built-in tier or a tier that still has policies requires --force. Policies have no effect without their tier, and agents cannot start without ClusterInformation.",
    DATASTORE_HELP,
  ],
  hasPositionals: true,
  options: [
    { ...FILE_OPTION, doc: "Manifests of the resources to delete: a file, a directory, or - for standard input." },
    RESOURCE_NAMESPACE_OPTION,
    { name: "ignore-not-found", doc: "Treat a missing resource as successfully deleted." },
    { name: "force", doc: "Allow deleting ClusterInformation, built-in tiers and non-empty tiers." },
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
  if (!args.has("force")) {
    const reason = await findDeletionBlocker(writer, id, signal);
    if (reason !== undefined) throw inputError(`${reason}; --force deletes it anyway`);
  }
  try {
    await writer.delete(id, undefined, signal);
    return "deleted";
  } catch (error) {
    if (datastoreCodeOf(error) === "DATASTORE_NOT_FOUND" && args.has("ignore-not-found")) return "absent";
    throw error;
  }
}

/** Returns the reason that deleting a resource requires --force, or undefined if deletion is safe. */
async function findDeletionBlocker(
  writer: DatastoreWriter,
  id: ResourceId,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (id.apiVersion !== CALICO_V3) return undefined;
  if (id.kind === "ClusterInformation") return "Agents cannot start without ClusterInformation";
  if (id.kind !== "Tier") return undefined;
  if (Object.hasOwn(BUILT_IN_TIERS, id.name)) return "This tier is built in";
  const policies = await listStoredPolicies(writer, signal, isCalicoKind);
  const count = policies.filter(({ resource: { spec } }) => isObject(spec) && spec["tier"] === id.name).length;
  return count === 0 ? undefined : `The tier still has ${count} ${count === 1 ? "policy" : "policies"}`;
}
