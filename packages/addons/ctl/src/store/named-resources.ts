import { type ResourceId, resourceIdOf } from "@bulrush/convert";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { usageError } from "../errors.ts";
import { readIdentities } from "../input/manifests.ts";
import { kindAndNames, parseTypes } from "./resource-types.ts";
import { groupByDependencyOrder } from "./write-order.ts";

/**
 * Returns the resources that -f or `KIND NAME...` names, in groups that are in the order of creation.
 *
 * @throws CtlError CTL_USAGE unless exactly one of the two forms is used.
 */
export async function readNamedResources(
  args: Arguments,
  io: CommandIo,
  verb: "delete" | "confirm" | "roll back",
): Promise<readonly (readonly ResourceId[])[]> {
  if (args.has("all-namespaces")) throw usageError(`${verb} does not accept -A: name the namespace with -n`);
  const [text, ...names] = kindAndNames(args.positionals);
  if (args.has("file")) {
    if (text !== undefined) throw usageError("-f cannot be used with a kind and names");
    const resources = await readIdentities(args, io, verb);
    return groupByDependencyOrder(resources.map(({ resource }) => resource)).map((group) => group.map(resourceIdOf));
  }
  if (text === undefined || names.length === 0)
    throw usageError(`Specify a kind and names, or -f: bulrushctl ${verb.replace(" ", "")} networkpolicy web -n shop`);
  const types = parseTypes(text);
  const [type] = types;
  if (type === undefined || types.length > 1) throw usageError("Resource names can be used with only one kind");
  const namespace = type.namespaced ? await selectedNamespace(args, io) : "";
  return [names.map((name) => ({ apiVersion: type.apiVersion, kind: type.kind, namespace, name }))];
}
