/**
 * Prints tables that fit {@link MAX_WIDTH} columns. Users paste names into other commands, so no name is truncated.
 * Instead, a table omits its less important columns, and `-o wide` prints all of them at any width. A row that is still
 * too long continues on the next line of a terminal. In a pipe, it stays on one line, so that grep finds all of it.
 */
import { printable } from "@bulrush/base";
import type { CommandIo, Output } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { MAX_WIDTH, messageWidth, wrapLine } from "./wrap.ts";

export type TableFormat = "text" | "wide";
type Cells = readonly string[];

export interface Table {
  readonly titles: readonly string[];
  /** The titles of the columns that only `-o wide` prints. */
  readonly wideOnly?: readonly string[];
  /** The titles of the columns that are omitted if they do not fit, the most important first. */
  readonly optional?: readonly string[];
}

/** The indexes of the printed columns, and their widths. */
export interface Layout {
  readonly columns: readonly number[];
  readonly widths: readonly number[];
}

const GAP = "   ";
const CONTINUATION = "    ";
/** The most room that the other columns leave for the last one, which can hold a list or a sentence. */
const LAST_COLUMN_ROOM = 24;
const SUMMARY_START = "Certificates: ".length;

export function isTableFormat(format: string): format is TableFormat {
  return format === "text" || format === "wide";
}

/**
 * Prints an aligned table with a header. Control characters are escaped because cells may contain untrusted text.
 *
 * @param continued The layout that an earlier call returned, to add rows to its table.
 */
export async function printTable(
  io: CommandIo,
  format: TableFormat,
  table: Table,
  texts: readonly Cells[],
  continued?: Layout,
): Promise<Layout> {
  const { titles, wideOnly = [] } = table;
  const maxWidth = format === "wide" ? Infinity : MAX_WIDTH;
  const allRows = texts.map((cells) => cells.map(printable));
  const columns = continued?.columns ?? (format === "wide" ? [...titles.keys()] : fittingColumns(table, allRows));
  const select = (cells: Cells): Cells => columns.map((column) => cells[column] ?? "");
  const header = select(titles);
  const rows = allRows.map(select);
  const widths = columnWidths(rows, continued?.widths ?? header.map(({ length }) => length), maxWidth);
  const rowText = (cells: Cells): string => formatRow(cells, widths, maxWidth, io.out);
  if (continued === undefined) await io.out.write(`${io.out.style("bold", rowText(header))}\n`);
  for (const row of rows) await io.out.write(`${rowText(row)}\n`);
  const omitted = titles.filter((title) => !header.includes(title) && !wideOnly.includes(title));
  if (continued === undefined && omitted.length > 0) {
    await io.out.flush();
    await reportNotes([`Use -o wide to see the columns that do not fit: ${omitted.join(", ")}`], io);
  }
  return { columns, widths };
}

/** Formats a name and its value, which starts at the column `start` and, on a terminal, wraps there. */
export function formatField(name: string, value: string, start: number, out: Output): string {
  return `${wrapLine(name.padEnd(start) + printable(value), messageWidth(out), start)}\n`;
}

/** Formats the "Name: value" lines of `status`. */
export function formatSummary(values: Readonly<Record<string, string>>, out: Output): string {
  const lines = Object.entries(values).map(([name, value]) => formatField(`${name}:`, value, SUMMARY_START, out));
  return lines.join("");
}

/** Returns the indexes of the required columns, and of the optional ones that fit beside them. */
function fittingColumns({ titles, wideOnly = [], optional = [] }: Table, rows: readonly Cells[]): number[] {
  const widthOf = (title: string): number => {
    const column = titles.indexOf(title);
    return rows.reduce((max, row) => Math.max(max, row[column]?.length ?? 0), title.length);
  };
  const shown = titles.filter((title) => !wideOnly.includes(title) && !optional.includes(title));
  for (const title of optional) {
    const fits = totalWidth([...shown, title].map(widthOf)) <= MAX_WIDTH;
    if (fits) shown.push(title);
  }
  return titles.flatMap((title, column) => (shown.includes(title) ? column : []));
}

/** Widens the columns for each row that then still fits. A few very long names thus do not displace the other rows. */
function columnWidths(rows: readonly Cells[], minimums: readonly number[], maxWidth: number): readonly number[] {
  const lastColumn = minimums.length - 1;
  const lengths = rows.map((cells) =>
    cells.map((cell, column) => (column === lastColumn ? Math.min(cell.length, LAST_COLUMN_ROOM) : cell.length)),
  );
  let widths = minimums;
  for (const row of lengths.sort((a, b) => totalWidth(a) - totalWidth(b))) {
    const widened = widths.map((width, column) => Math.max(width, row[column] ?? 0));
    if (totalWidth(widened) <= maxWidth) widths = widened;
  }
  return widths;
}

function totalWidth(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + GAP.length + width, -GAP.length);
}

/** Aligns a row with the columns. If that would cost a line, its cells move to the left, as little as necessary. */
function formatRow(cells: Cells, widths: readonly number[], maxWidth: number, { terminal }: Output): string {
  const fewestLines = fillLines(cells, [], maxWidth).length;
  let ends = widths.map((_, column) => totalWidth(widths.slice(0, column + 1)));
  while (fillLines(cells, ends, maxWidth).length > fewestLines) ends = ends.map((end) => end - 1);
  if (!terminal || maxWidth === Infinity) return fillLines(cells, ends, Infinity).join("");
  return fillLines(cells, ends, maxWidth).flatMap(splitLongCell).join("\n");
}

/** Puts as many whole cells on each line as fit. The cells of the first line are padded to their columns' `ends`. */
function fillLines([first = "", ...others]: Cells, ends: readonly number[], maxWidth: number): string[] {
  const lines: string[] = [];
  let line = first;
  for (const [index, cell] of others.entries()) {
    if (cell === "") continue;
    const padded = lines.length === 0 ? line.padEnd(ends[index] ?? 0) : line;
    const extended = padded + GAP + cell;
    if (extended.length <= maxWidth) {
      line = extended;
      continue;
    }
    if (line !== "") lines.push(line);
    line = CONTINUATION + cell;
  }
  return [...lines, line];
}

/** Breaks a line whose only cell is too long for it: at spaces if possible, and otherwise within a word. */
function splitLongCell(line: string): string[] {
  const wrapped = wrapLine(line, MAX_WIDTH, CONTINUATION.length);
  return wrapped.match(new RegExp(`.{1,${MAX_WIDTH}}`, "gu")) ?? [];
}
