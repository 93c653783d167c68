/** Collects the codes that users see from doc comments of the form "MEANING. Remedy: REMEDY." */
import assert from "node:assert/strict";
import { compareStrings } from "@bulrush/base";
import { type Page, prose, read, readShippedSource } from "./page.ts";

/** The comment of each code. */
type Codes = ReadonlyMap<string, string>;

/** Reads the arrays of codes in `file` whose names match `names`. A code that two arrays share needs one comment. */
function listedCodes(file: string, names: string): Codes {
  const lists = read(file).match(new RegExp(`const (?:${names})\\b.* = \\[\n[^]*?\n\\]`, "g")) ?? [];
  const codes = new Map<string, string>();
  for (const [, comment, name = ""] of lists.join("").matchAll(/(?:\/\*\*([^]*?)\*\/\s*)?"([\w-]+)",/g))
    codes.set(name, comment ?? codes.get(name) ?? assert.fail(`Add a doc comment to ${name} in ${file}`));
  return codes;
}

/** Most problems are in no list, so the function that reports one describes it with the tag `@problem KIND`. */
function taggedProblems(listed: readonly Codes[]): Codes {
  const source = readShippedSource();
  const tags = source.matchAll(/@problem (\w+)([^]*?)(?=@\w|\*\/)/g);
  const codes = new Map(tags.map(([, name = "", comment = ""]) => [name, comment]));
  const calls = source.match(/(?<=(?<![.\w])(?:error|warning|warn|problem|add)\)?\(\s*")[A-Z][A-Za-z]+(?=",)/g) ?? [];
  const literals = source.match(/(?<=kind: ")[A-Z]\w+(?=",\s+(?:subject|message)\b)/g) ?? [];
  const reported = [...calls, ...literals].filter((name) => !listed.some((list) => list.has(name)));
  assert.deepEqual([...codes.keys()].sort(), [...new Set(reported)].sort());
  return codes;
}

function connectionErrors(): Codes {
  const entries = read("packages/sync-client/src/errors.ts").matchAll(/(SYNC_CLIENT_\w+):\s+"(.*)",/g);
  return new Map(entries.map(([, name = "", text]) => [name, `${text}.`]));
}

function section(title: string, introduction: string, codes: Codes): string[] {
  assert.ok(codes.size > 0, `Cannot find the codes of "${title}"`);
  const entries = [...codes]
    .sort(([a], [b]) => compareStrings(a, b))
    .flatMap(([name, comment]) => {
      const text = prose(comment.replaceAll(/\s*\n\s*\*? */g, " ").trim());
      return [`### ${name}`, text.replace(" Remedy:", "\n\n**Remedy:**")];
    });
  return [`## ${title}`, introduction, ...entries];
}

export function problemCodesPage(): Page {
  const problems = listedCodes("packages/dataplane/src/api/protection.ts", "PROTECTION_PROBLEM_KINDS");
  const notices = listedCodes("packages/dataplane/src/api/protection.ts", "POD_NOTICE_KINDS");
  const blocks = [
    "# Problem codes",
    "Look up a code from `bulrushctl`, the console, a readiness check or a log. To start from a symptom, see [Troubleshooting](../how-to/troubleshooting.md).",
    ...section(
      "Protection problems",
      "Traffic on a node bypasses policy or is cut off. The agent enforces what it can, and is not ready until the cause is gone.",
      problems,
    ),
    ...section(
      "Pod notices",
      "Something on a node needs attention, but the agent enforces policy and stays ready.",
      notices,
    ),
    ...section(
      "Fleet and manager problems",
      "`bulrushctl status`, `bulrushctl wait` or `helm test` reports these problems.",
      taggedProblems([problems, notices]),
    ),
    ...section(
      "Policy warnings",
      "`bulrushctl validate` warns about these likely mistakes in valid resources.",
      listedCodes("packages/addons/analysis/src/lint/warning.ts", "(?:ALL_)?WARNING_CODES"),
    ),
    ...section(
      "Disconnect codes",
      "Typha sends one of these codes when it rejects a client or ends its stream.",
      listedCodes("proto/src/sync/message.ts", "REJECT_CODES|GOODBYE_CODES"),
    ),
    ...section(
      "Connection errors",
      "A client of Typha reports these errors when its connection fails.",
      connectionErrors(),
    ),
    ...section(
      "Datastore errors",
      "These errors appear in logs and in Typha's readiness text.",
      listedCodes("packages/datastore/src/api/errors.ts", "DATASTORE_ERROR_CODES"),
    ),
  ];
  return { source: "the doc comments of the codes", blocks };
}
