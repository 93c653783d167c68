import { printable } from "@bulrush/base";
import type { DatastoreWriter } from "@bulrush/datastore";
import type { ResourceId } from "@bulrush/convert";
import type { KindInfo, Resource } from "@bulrush/model";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { inputError, usageError } from "../errors.ts";
import { RESOURCE_NAMESPACE_OPTION } from "../input/manifests.ts";
import { printItems, printValue, withOutputFormat } from "../output/format.ts";
import { isTableFormat, type TableFormat } from "../output/table.ts";
import { toExportable } from "../store/exportable.ts";
import { parseLabelFilter } from "../store/label-filter.ts";
import { listResources } from "../store/list-resources.ts";
import { printResourceTable } from "../store/print-table.ts";
import { hasCategory, kindAndNames, otherGroupsHint, parseTypes, typeName } from "../store/resource-types.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { withWriter } from "../store/with-writer.ts";

export const get: Command = withOutputFormat({
  usage: ["get KIND[,KIND] [NAME...] [-n NAMESPACE | -A] [-l SELECTOR] [-o FORMAT]"],
  description: [
    "Print all resources of a kind, or the named resources, from the datastore. KIND is a plural, singular or short name (np, netpol, gnp, hep, pool, ...), `calico` for the Calico kinds that every datastore stores, `policies` for all kinds of policy, or `all`. `networkpolicies` refers to Calico policies and `netpol` or `networkpolicies.networking.k8s.io` to Kubernetes policies.",
    "In JSON and YAML, multiple resources are printed as a List that apply accepts. Exits with 1 if a named resource does not exist or if stored data is malformed. Malformed data is reported on standard error, and the other resources are still printed.",
    DATASTORE_HELP,
  ],
  hasPositionals: true,
  options: [
    RESOURCE_NAMESPACE_OPTION,
    { name: "all-namespaces", short: "A", doc: "List resources in all namespaces." },
    {
      name: "selector",
      short: "l",
      value: "SELECTOR",
      doc: "Filter by labels, in kubectl syntax (a=b,c!=d,!e,f in (g,h)) or Calico selector syntax.",
    },
    { name: "export", doc: "Omit the fields that the datastore manages, so the output can be applied elsewhere." },
  ],
  formats: ["text", "wide", "json", "ndjson", "yaml", "name"],
  examples: [
    { description: "List the policies in all namespaces", command: "bulrushctl get networkpolicies -A" },
    { description: "Print a policy as YAML", command: "bulrushctl get np web -n shop -o yaml" },
    { description: "Back up all resources", command: "bulrushctl get all -A --export -o yaml > backup.yaml" },
  ],
  async run(args, io, format) {
    const [kinds, ...names] = kindAndNames(args.positionals);
    if (kinds === undefined) throw usageError("Specify a kind: bulrushctl get networkpolicies");
    const types = parseTypes(kinds);
    if (names.length > 0 && types.length > 1) throw usageError("Resource names can be used with only one kind");
    if (args.has("all-namespaces") && names.length > 0) throw usageError("-A cannot be used with names");
    const filter = parseLabelFilter(args.get("selector") ?? "all()");
    const readErrors = new Set<string>();
    const namespace = args.has("all-namespaces") ? undefined : await selectedNamespace(args, io);
    const all = await withWriter(io, async (writer, signal) => {
      const found = await (names.length > 0 && types[0] !== undefined
        ? getNamed(writer, types[0], names, namespace ?? "", signal)
        : listResources(writer, types, namespace, signal, hasCategory(kinds), readErrors));
      return args.has("export") ? found.map((resource) => toExportable(resource, writer.type)) : found;
    });
    const resources = all.filter(({ metadata }) => filter(metadata.labels ?? {}));
    if (isTableFormat(format) || format === "name") {
      await print(resources, format, args.has("all-namespaces"), io);
      const hint = types.length === 1 && types[0] !== undefined ? otherGroupsHint(types[0]) : "";
      if (resources.length === 0 && readErrors.size === 0) await io.err.write(`No resources found${hint}\n`);
    } else if (format === "ndjson") await printItems(io.out, format, resources);
    else {
      const isSingle = names.length === 1 && resources.length === 1;
      await printValue(io.out, format, isSingle ? resources[0] : { apiVersion: "v1", kind: "List", items: resources });
    }
    for (const message of readErrors) await io.err.write(`error: ${printable(message)}\n`);
    return readErrors.size > 0 ? 1 : 0;
  },
});

async function getNamed(
  writer: DatastoreWriter,
  { apiVersion, kind, namespaced }: KindInfo,
  names: readonly string[],
  namespace: string,
  signal: AbortSignal,
): Promise<readonly Resource[]> {
  const found: Resource[] = [];
  for (const name of names) {
    const id: ResourceId = { apiVersion, kind, name, namespace: namespaced ? namespace : "" };
    const stored = await writer.get(id, signal);
    if (stored === undefined) {
      const scope = namespaced ? ` in namespace ${namespace}` : "";
      throw inputError(`${kind} ${name} not found${scope}${otherGroupsHint(id)}`);
    }
    found.push(stored.resource);
  }
  return found;
}

async function print(
  resources: readonly Resource[],
  format: TableFormat | "name",
  allNamespaces: boolean,
  io: CommandIo,
): Promise<void> {
  const byType = Map.groupBy(resources, typeName);
  for (const [i, [type, ofType]] of [...byType].entries()) {
    const withNamespace = allNamespaces && ofType[0]?.metadata.namespace !== undefined;
    if (format === "name") {
      for (const { namespace, name } of ofType.map(({ metadata }) => metadata))
        await io.out.write(`${printable(`${type}/${withNamespace ? `${namespace}/` : ""}${name}`)}\n`);
    } else {
      if (byType.size > 1) await io.out.write(`${i === 0 ? "" : "\n"}${io.out.style("dim", `# ${type}`)}\n`);
      await printResourceTable(io, format, ofType, withNamespace);
    }
  }
}
