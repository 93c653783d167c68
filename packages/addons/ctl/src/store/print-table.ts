import { printable } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import type { Output } from "../cli/io.ts";
import { cellText, columnsOf } from "./columns.ts";

/** Prints resources of one kind as an aligned table with a header. */
export async function printResourceTable(
  out: Output,
  resources: readonly Resource[],
  withNamespace: boolean,
): Promise<void> {
  const [first] = resources;
  if (first === undefined) return;
  const columns = columnsOf(first);
  const titles = [...(withNamespace ? ["NAMESPACE"] : []), "NAME", ...Object.keys(columns)];
  const rows = resources.map((resource) => [
    ...(withNamespace ? [resource.metadata.namespace ?? ""] : []),
    resource.metadata.name,
    ...Object.values(columns).map((path) => cellText(resource, path)),
  ]);
  await printRows(out, titles, rows);
}

/**
 * Prints an aligned table with a header. Control characters are escaped because cells may contain untrusted text.
 *
 * @param continued The column widths that an earlier call returned, to add rows to its table.
 */
export async function printRows(
  out: Output,
  titles: readonly string[],
  texts: readonly (readonly string[])[],
  continued?: readonly number[],
): Promise<readonly number[]> {
  const rows = texts.map((cells) => cells.map(printable));
  const widths = titles.map((title, i) =>
    rows.reduce((max, row) => Math.max(max, row[i]?.length ?? 0), continued?.[i] ?? title.length),
  );
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, i) => cell.padEnd(widths[i] ?? 0))
      .join("   ")
      .trimEnd();
  if (continued === undefined) await out.write(`${out.style("bold", line(titles))}\n`);
  for (const row of rows) await out.write(`${line(row)}\n`);
  return widths;
}
