/** Markdown helpers for the generated pages of docs/reference. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { assertGolden } from "@bulrush/testkit";
import { REPOSITORY } from "../harness/paths.ts";

export interface Page {
  /** What to edit instead of the page. */
  readonly source: string;
  /** Headings, paragraphs and tables. Empty ones are left out. */
  readonly blocks: readonly string[];
}

/** Asserts that docs/reference/NAME.md is current. `command` runs the calling test. */
export function assertPage(name: string, { source, blocks }: Page, command: string): void {
  const notice = `<!-- Generated from ${source} by \`BULRUSH_REWRITE=1 ${command}\`. -->`;
  assertGolden(join(REPOSITORY, `docs/reference/${name}.md`), `${[notice, ...blocks].filter(Boolean).join("\n\n")}\n`);
}

export const read = (path: string): string => readFileSync(join(REPOSITORY, path), "utf8");

/** Returns the source files of the shipped programs, relative to the repository. */
function shippedFiles(): string[] {
  const files = globSync("{proto,packages/{,lib/,addons/}*}/{src,bin}/**/*.ts", { cwd: REPOSITORY });
  return files.filter((file) => !/\.test\.|\/test(?:ing|kit)\//.test(file));
}

/** Returns the concatenated source code of the shipped programs. */
export function readShippedSource(): string {
  return shippedFiles().map(read).join("\n");
}

export const code = (text: string): string => `\`${text}\``;

export const fence = (language: string, lines: readonly string[]): string =>
  ["```" + language, ...lines, "```"].join("\n");

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map(() => "---"), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`)
    .join("\n");
}

const titleOf = (page: string): string => /^# (.*)/m.exec(read(`docs/${page}.md`))?.[1] ?? page;

/** Converts help text or a comment to Markdown. Keeps code spans, marks up options and URLs, and links paths in docs/. */
export function prose(text: string): string {
  const convert = (plain: string): string =>
    plain
      .replaceAll(/[<*]/g, "\\$&")
      .replaceAll(/(?<=^|[ (])(?:-o \w+|--?[a-zA-Z][\w-]*|https?:\/\/\S*\w)/g, code)
      .replaceAll(
        /\bdocs\/([\w/-]+)\.md(#[\w-]+)?/g,
        (_, page: string, anchor = "") => `[${titleOf(page)}](../${page}.md${anchor})`,
      );
  return text
    .split("`")
    .map((part, index) => (index % 2 === 0 ? convert(part) : part))
    .join("`");
}
