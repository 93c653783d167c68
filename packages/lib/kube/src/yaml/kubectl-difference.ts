/**
 * kubectl cuts a manifest at each line that starts with `---`, and reads the first YAML 1.1 document of each part. The
 * reader follows YAML 1.2, and must keep doing so: hosts enforce stored files as it reads them. This module finds the
 * files on which the two disagree.
 */
import { isDeepStrictEqual } from "node:util";
import { CST, Lexer } from "yaml";
import { parseJsonStream } from "./json-stream.ts";
import { readYamlDocuments, withoutDocumentMarks, type YamlDocument } from "./read.ts";

/** Why kubectl reads other objects from a file than Bulrush does. Lines count from 1. */
export interface KubectlDifference {
  readonly problem: string;
  readonly line: number;
}

type Cause = readonly [pattern: RegExp, problem: string];

// `(?<![^\n])` is the start of a line. With the `m` flag, `^` would also match after a hidden line break.
const SEPARATOR = /(?<![^\n])---[^\n]*\n?/;
const LINE_BREAKS = /\r\n|[\r\u0085\u2028\u2029]/g;

const HIDDEN_BREAK: Cause = [
  /\r(?!\n)|[\u0085\u2028\u2029]/,
  'kubectl reads a hidden line break here (CR, U+0085, U+2028 or U+2029). Use LF or CRLF, or an escape such as "\\u2028"',
];

/** Syntax that kubectl rejects or misreads wherever it occurs. */
const UNSUPPORTED: readonly Cause[] = [
  [/(?<![^\n])---(?:(?!\n)[\s\u0085])*[^\s\u0085#]/, 'kubectl rejects text after "---". Move it to the next line'],
  [/(?<![^\n])%(?:YAML|TAG)[ \t]/, "kubectl rejects YAML directives. Remove the line"],
  [/(?<=\n)\uFEFF/, "kubectl may read the byte order mark (U+FEFF) on this line as text. Remove it"],
];

/** Syntax that is harmless in some places, such as a line break at the end of a comment. */
const SUSPECT: readonly Cause[] = [
  HIDDEN_BREAK,
  [/(?<![^\n])\.\.\.(?!\S)/, 'kubectl ignores what follows "...". Separate documents with "---"'],
  [/(?<![^\n])---(?![ \t]*(?:\r?\n|$)|[ \t]+#)/, 'kubectl starts a document here. Put "---" on a line of its own'],
];

/** Returns the reason why kubectl does not find the documents of `readYamlDocuments` in a manifest, if there is one. */
export function findKubectlDifference(manifest: string): KubectlDifference | undefined {
  const text = withoutDocumentMarks(manifest);
  const unsupported = locate(text, UNSUPPORTED) ?? findTrailingColon(text);
  if (unsupported !== undefined) return unsupported;
  const suspect = locate(text, SUSPECT);
  if (suspect === undefined || parseJsonStream(text) !== undefined) return undefined;
  // kubectl's line reader removes one CR before the parser sees the line.
  const lines = text.replaceAll("\r\n", "\n");
  const parts = lines.split(SEPARATOR).map((part) => part.replace(LINE_BREAKS, "\n"));
  const documents = parts.flatMap((part) => readYamlDocuments(part, true).slice(0, 1));
  // Go's parser rejects the end of a document that has not started.
  const hasEmptyEnd = parts.some((part) => /^\.\.\.(?!\S)/.test(part.replace(/^[ \t]*#.*/gm, "").trimStart()));
  // After a leading JSON object, the YAML parser starts afresh.
  const endsJson = text.trimStart().startsWith("{") && /^\.\.\.(?!\S)/m.test(parts[0] ?? "");
  return !hasEmptyEnd && !endsJson && readsAs(text, documents) ? undefined : suspect;
}

/** Like {@link findKubectlDifference}, for a file that kubectl does not cut into documents, such as a kubeconfig. */
export function findHiddenLineBreak(text: string): KubectlDifference | undefined {
  const suspect = locate(text, [HIDDEN_BREAK]);
  if (suspect === undefined) return undefined;
  return readsAs(text, readYamlDocuments(text.replace(LINE_BREAKS, "\n"), true)) ? undefined : suspect;
}

/** Finds a word such as `from:` in `{from:}`, which is a key in YAML 1.2, but keeps its colon in kubectl. */
function findTrailingColon(text: string): KubectlDifference | undefined {
  if (!/:[,\]}]/.test(text)) return undefined;
  const problem = 'kubectl reads a ":" before ",", "]" or "}" as part of the word. Add a value, or quote the word';
  let line = 1;
  let recent: readonly string[] = [];
  for (const token of new Lexer().lex(text)) {
    const [marker, , colon] = recent.slice(-3);
    if (marker === CST.SCALAR && colon === ":" && [",", "]", "}"].includes(token)) return { problem, line };
    line += token.split("\n").length - 1;
    // The lexer reports a missing value as a marker and an empty token.
    recent = token === "" ? recent.slice(0, -1) : [...recent.slice(-3), token];
  }
  return undefined;
}

function locate(text: string, causes: readonly Cause[]): KubectlDifference | undefined {
  for (const [pattern, problem] of causes) {
    const offset = text.search(pattern);
    if (offset >= 0) return { problem, line: text.slice(0, offset).split("\n").length };
  }
  return undefined;
}

function readsAs(text: string, expected: readonly YamlDocument[]): boolean {
  try {
    return isDeepStrictEqual(valuesOf(readYamlDocuments(text, true)), valuesOf(expected));
  } catch {
    // Extreme nesting overflows the stack.
    return false;
  }
}

/** An invalid document counts as undefined. */
function valuesOf(documents: readonly YamlDocument[]): unknown[] {
  const values = documents.map((document) => ("value" in document ? document.value : undefined));
  return values.filter((value) => value !== null);
}
