/**
 * Lists the fixed bounds of the shipped programs. A hand-written list falls behind the code, so this one finds the
 * constants by their names. Rows are sorted by file and name, so moving code within a file does not change the page.
 */
import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { compareStrings } from "@bulrush/base";
import { code, type Page, prose, read, shippedFiles, table } from "./page.ts";

/** A top-level constant, with its doc comment if it has one. The groups are the comment, the name and the value. */
const CONSTANT =
  /^(?:\/\*\*((?:(?!\*\/)[^])*)\*\/\n)?(?:export )?const ([A-Z][A-Z\d_]*)(?::[^=]+)? =\s([^]*?);(?: \/\/.*)?$/gm;
/** An option's default, as in `maxBytes: 1024,` or `options.maxBytes ?? 1024;`. The groups are the name and the value. */
const OPTION_DEFAULT = /\b(max[A-Z]\w*)(?::| \?\?) (\d[\d_ *<]*)(?=[,;)}])/g;
/** A doc comment or a run of line comments at the end of a text. The groups are the former's text and the latter. */
const FINAL_COMMENT = /(?:\/\*\*((?:(?!\*\/)[^])*)\*\/\n|((?:^ *\/\/.*\n)+))(?![^])/m;
const BOUND_NAME = /(?:^|_)(?:MAX|LIMITS?|CAPACITY|BUDGETS?|TIMEOUTS?)(?:_|$)/;
/** Numbers that the kernel's API or an integer type defines. */
const FOREIGN_NAME = /^(?:NFTA?_|CTA_|U?INT\d+_)|_CODEC$/;
/** A string or a list, such as the name of the ConfigMap that has the limits. */
const TEXT_VALUE = /^\s*["`[]/;
const ARITHMETIC = /^(?:0x[\da-f_]+|[\d_.]+)(?: (?:\*\*?|<<|[+-]) [\d_.]+)*$/;
const BYTE_UNITS = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 };

/** Formats arithmetic as its result, and any other expression as code on one line. */
function formatValue(name: string, source: string): string {
  const withoutComments = source.replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, "");
  const expression = withoutComments.replace(" as const", "").replaceAll(/\s+/g, " ").trim();
  if (!ARITHMETIC.test(expression)) return code(expression.replaceAll(", }", " }"));
  const value = Number(runInNewContext(expression));
  if (value > 0 && /bytes$/i.test(name)) {
    for (const [unit, bytes] of Object.entries(BYTE_UNITS)) {
      if (value % bytes === 0) return `${value / bytes} ${unit}`;
    }
  }
  return value.toLocaleString("en-US");
}

function formatComment(comment: string): string {
  const line = comment.replaceAll(/\s*\n\s*\*? */g, " ").trim();
  return prose(line.replaceAll(/\{@link ([^}]+)\}/g, "`$1`"));
}

/** Returns the text of the comment directly above the line that contains `index`, or "" if there is none. */
function commentAbove(source: string, index: number): string {
  const linesAbove = source.slice(0, source.lastIndexOf("\n", index) + 1);
  const [, docComment, lineComments = ""] = FINAL_COMMENT.exec(linesAbove) ?? [];
  return docComment ?? lineComments.replaceAll(/^ *\/\//gm, "");
}

/** Returns a table row for each bound in a source file. */
function boundsIn(file: string): string[][] {
  const module = file.replaceAll(/^.*?\/src\/|\.ts$/g, "");
  const link = `[${module}](../../${file})`;
  const rows: [link: string, name: string, value: string, comment: string][] = [];
  const source = read(file);
  let unlisted = source;
  for (const [declaration, comment = "", name = "", value = ""] of source.matchAll(CONSTANT)) {
    if (!BOUND_NAME.test(name) || FOREIGN_NAME.test(name) || TEXT_VALUE.test(value)) continue;
    rows.push([link, code(name), formatValue(name, value), formatComment(comment)]);
    unlisted = unlisted.replace(declaration, "");
  }
  for (const match of unlisted.matchAll(OPTION_DEFAULT)) {
    const [, name = "", value = ""] = match;
    const comment = commentAbove(unlisted, match.index);
    rows.push([link, code(name), formatValue(name, value), formatComment(comment)]);
  }
  return rows.sort(([, a], [, b]) => compareStrings(a, b));
}

function packageOf(file: string): string {
  const [name = ""] = file.replace(/^packages\/(?:lib\/|addons\/)?/, "").split("/");
  return name;
}

/** Throws if a bound has no description. */
export function boundsPage(): Page {
  const files = shippedFiles().filter((file) => !/\bbench\b/.test(file));
  const sections: string[] = [];
  const undescribed: string[][] = [];
  for (const [name, packageFiles] of Map.groupBy(files.toSorted(compareStrings), packageOf)) {
    const rows = packageFiles.flatMap(boundsIn);
    undescribed.push(...rows.filter(([, , , comment]) => comment === ""));
    if (rows.length > 0) sections.push(`## ${name}`, table(["Module", "Name", "Value", "Comment"], rows));
  }
  assert.ok(sections.length > 0, "Cannot find any bound in the source code");
  assert.deepEqual(undescribed, [], "Add a comment above each bound: what it limits, and what happens beyond it");
  const blocks = [
    "# Internal bounds",
    "This page is for maintainers. [Limits and timeouts](limits.md) has the limits that users can meet, and [Architecture](../design/architecture.md#queues-and-their-bounds) explains what bounds each queue between the datastore and the kernel.",
    "The tables have the top-level constants whose names contain `MAX`, `LIMIT`, `CAPACITY`, `BUDGET` or `TIMEOUT`, and the fixed or default values of options named `max*`. A name that ends in `_MS` or `Ms` is in milliseconds.",
    ...sections,
  ];
  return { source: "the constants and their doc comments", blocks };
}
