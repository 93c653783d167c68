import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { PROTO_ERROR_CODES } from "./errors.ts";
import type { FieldType } from "./field.ts";
import { MESSAGE_TABLES } from "./tables.ts";

const README = readFileSync(new URL("../../README.md", import.meta.url), "utf8");

/** Describes the message tables with one line per message and field. */
function describeSchema(): string {
  return Object.values(MESSAGE_TABLES)
    .sort((a, b) => a.id - b.id)
    .flatMap((table) => [
      `${table.id} ${table.type} from ${table.from}`,
      ...Object.entries(table.fields as Readonly<Record<string, FieldType<unknown>>>).map(
        ([name, type], index) => `  ${index + 1} ${name}: ${type.spec}`,
      ),
    ])
    .join("\n");
}

/** The tables of the README's section on messages, in the words of `describeSchema`. */
function readmeSchema(): string {
  const section = /\n## Messages\n([\s\S]*?)\n## /.exec(README)?.[1] ?? "";
  const lines: string[] = [];
  for (const line of section.split("\n")) {
    const heading = /^#### (.*)$/.exec(line);
    if (heading?.[1] !== undefined) lines.push(heading[1]);
    const row = /^\| (\d+) \| (\S+) \| (.*?) \| .* \|$/.exec(line);
    if (row !== null) lines.push(`  ${row[1]} ${row[2]}: ${row[3]}`);
  }
  return lines.join("\n");
}

function readmeTable(section: string): [string, string][] {
  const text = new RegExp(`\\n## ${section}\\n([\\s\\S]*?)(\\n## |$)`).exec(README)?.[1] ?? "";
  return [...text.matchAll(/^\| (\S+) \| (.*) \|$/gm)]
    .map((match): [string, string] => [match[1] ?? "", match[2] ?? ""])
    .filter(([first]) => !/^(-+|Code|Version)$/.test(first) && !first.startsWith("-"));
}

test("message numbers are unique", () => {
  const ids = Object.values(MESSAGE_TABLES).map(({ id }) => id);
  assert.equal(new Set(ids).size, ids.length);
});

test("the README's tables are the code's", () => {
  assert.equal(readmeSchema(), describeSchema());
  assert.deepEqual(readmeTable("Errors"), Object.entries(PROTO_ERROR_CODES));
});
