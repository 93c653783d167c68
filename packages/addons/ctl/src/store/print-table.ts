import type { Resource } from "@bulrush/model";
import type { CommandIo } from "../cli/io.ts";
import { printTable, type TableFormat } from "../output/table.ts";
import { cellText, columnsOf } from "./columns.ts";

/** Without `-o wide`, a longer selector or list is truncated, so that it does not displace its column. */
const MAX_CELL = 60;

/** Prints resources of one kind as an aligned table with a header. */
export async function printResourceTable(
  io: CommandIo,
  format: TableFormat,
  resources: readonly Resource[],
  withNamespace: boolean,
): Promise<void> {
  const [first] = resources;
  if (first === undefined) return;
  const columns = columnsOf(first);
  const optional = Object.keys(columns);
  const titles = [...(withNamespace ? ["NAMESPACE"] : []), "NAME", ...optional];
  const shorten = (text: string): string =>
    format === "wide" || text.length <= MAX_CELL ? text : `${text.slice(0, MAX_CELL - 3)}...`;
  const rows = resources.map((resource) => [
    ...(withNamespace ? [resource.metadata.namespace ?? ""] : []),
    resource.metadata.name,
    ...Object.values(columns).map((path) => shorten(cellText(resource, path))),
  ]);
  await printTable(io, format, { titles, optional }, rows);
}
