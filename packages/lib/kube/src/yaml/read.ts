import { messageOf } from "@bulrush/base";
import type { FieldPath } from "@bulrush/model";
import { constructFromEvents, defineScalarTag, EVENT_ID, FAILSAFE_SCHEMA, mapTag, parseEvents } from "js-yaml";
import { type Document, isNode, LineCounter, parseAllDocuments, YAMLError } from "yaml";
import { documentValue } from "./document-value.ts";
import { parseJsonStream } from "./json-stream.ts";
import { resolvePlainScalar, YAML_OPTIONS } from "./schema.ts";

interface RepeatedKey {
  readonly name: string;
  readonly line: number;
}

/** One document of a file, or the reason why it is invalid. Lines count from 1. */
export type YamlDocument =
  | {
      /** The parsed data, or null for an empty document. */
      readonly value: unknown;
      /** Returns the line of a field, or of its nearest ancestor if the field is absent. In JSON, the document's first line. */
      readonly lineOf: (path: FieldPath) => number;
      /** The keys that replaced an earlier value. */
      readonly repeatedKeys?: readonly RepeatedKey[];
    }
  | { readonly problem: string; readonly line: number };

/**
 * Reads YAML with kubectl's scalars, JSON, or a stream of JSON objects. An invalid document does not affect the others.
 * Never throws. `findKubectlDifference` tells whether kubectl reads the same documents.
 *
 * @param lastKeyWins Accepts a repeated key, as kubectl and Helm do.
 */
export function readYamlDocuments(text: string, lastKeyWins = false): readonly YamlDocument[] {
  // The `yaml` package does not end a line at a lone CR.
  const source = text.includes("\n") ? withoutDocumentMarks(text) : text.replaceAll("\r", "\n");
  try {
    if (/^\s*[{[]/.test(source)) return [{ value: JSON.parse(source), lineOf: () => 1 }];
    return readSimpleYaml(source);
  } catch {
    return readJsonStream(source) ?? readFullYaml(source, lastKeyWins);
  }
}

/**
 * Removes the byte order marks that concatenating files leaves after `---`. kubectl skips them, unless that separator
 * is the first line of its part.
 */
export function withoutDocumentMarks(text: string): string {
  return text.replace(
    /\uFEFF(?<=(?:^|\n)(?!---)[^\n]*\n---(?: +#[ -~]*)?\r?\n\uFEFF)(?=#|apiVersion:|kind:|\r?\n)/g,
    "",
  );
}

function readJsonStream(source: string): YamlDocument[] | undefined {
  const lineAt = lineIndex(source);
  return parseJsonStream(source)?.map(({ value, offset }) => ({ value, lineOf: () => lineAt(offset) }));
}

/** Like {@link readYamlDocuments}, for a file that must not contain a second document. */
export function readYamlDocument(text: string): YamlDocument {
  const documents = readYamlDocuments(text).filter((document) => "problem" in document || document.value !== null);
  const [first = { value: null, lineOf: () => 1 }, second] = documents;
  if (second === undefined || "problem" in first) return first;
  return "problem" in second ? second : { problem: "The file contains multiple documents", line: second.lineOf([]) };
}

const SIMPLE_SCHEMA = FAILSAFE_SCHEMA.withTags(
  defineScalarTag("!plain", { implicit: true, resolve: resolvePlainScalar, identify: () => false }),
  {
    ...mapTag,
    addPair: (map: Record<string, unknown>, key: unknown, value: unknown) =>
      key === null || key === "<<" ? "unsupported key" : mapTag.addPair(map, key, value),
  },
);

/**
 * Parses YAML with the `js-yaml` package. Throws if the YAML is invalid or has aliases, merge keys or tags. The `yaml`
 * package is several times slower, so it runs only if the caller asks for a field's line number.
 */
function readSimpleYaml(source: string): YamlDocument[] {
  const events = parseEvents(source, {});
  // Any alias throws, so that the caller falls back to the full parser.
  const values = constructFromEvents(events, { source, schema: SIMPLE_SCHEMA, maxAliases: 0 });
  const roots = events.filter((_, i) => events[i - 1]?.type === EVENT_ID.DOCUMENT);
  const lineAt = lineIndex(source);
  let parsed: readonly Document[] | undefined;
  return roots.map((root, i) => ({
    value: values[i],
    lineOf(path) {
      if (path.length === 0 && "start" in root) return lineAt(root.start);
      parsed ??= parseAllDocuments(source, YAML_OPTIONS);
      return lineAt(offsetOf(parsed[i], path));
    },
  }));
}

function readFullYaml(source: string, lastKeyWins: boolean): YamlDocument[] {
  const lineAt = lineIndex(source);
  const invalid = (error: unknown): YamlDocument => ({
    problem: withIndentationHint(messageOf(error)),
    line: lineAt(error instanceof YAMLError ? error.pos[0] : 0),
  });
  try {
    return parseAllDocuments(source, YAML_OPTIONS).map((document) => {
      try {
        const repeatedKeys: RepeatedKey[] = [];
        const record = (name: string, offset: number): void => void repeatedKeys.push({ name, line: lineAt(offset) });
        const value = documentValue(document, source.length, lastKeyWins ? record : undefined);
        return { value, repeatedKeys, lineOf: (path) => lineAt(offsetOf(document, path)) };
      } catch (error) {
        return invalid(error);
      }
    });
  } catch (error) {
    // Extreme nesting overflows the parser's stack.
    return [invalid(error)];
  }
}

/** kubectl accepts continuation lines at any indentation, so the parser's message alone would be puzzling. */
function withIndentationHint(message: string): string {
  const mayBeMisindented = /sufficiently indented|^Missing closing .quote/.test(message);
  return mayBeMisindented ? `${message}. Indent every further line of the value deeper than its key` : message;
}

function offsetOf(document: Document | undefined, path: FieldPath): number {
  const node = document?.getIn(path, true);
  if (isNode(node) && node.range) return node.range[0];
  return path.length === 0 ? 0 : offsetOf(document, path.slice(0, -1));
}

function lineIndex(source: string): (offset: number) => number {
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { index } of source.matchAll(/\n/g)) lines.addNewLine(index + 1);
  return (offset) => lines.linePos(offset).line;
}
