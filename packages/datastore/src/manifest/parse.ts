import { boundedProblems, type ManifestResource, type Problem, type SourcePosition } from "@bulrush/convert";
import { readYamlDocuments } from "@bulrush/kube/yaml";
import {
  applyDefaults,
  isObject,
  type Issue,
  type JsonObject,
  plainDataIssue,
  type Resource,
  validateEnvelope,
} from "@bulrush/model";
import { readCrd } from "./crd-codec.ts";
import { itemsOf } from "./list-items.ts";
import { withoutBadLabels } from "./invalid-labels.ts";

/** What a file holds. With an error among the problems, `resources` are the ones that could be read. */
export interface ParsedManifest {
  readonly resources: readonly ManifestResource[];
  readonly problems: readonly Problem[];
}

/** Line of a path in a document, counting from 1; 0 if not known. */
type LineOf = (path: readonly (string | number)[]) => number;

/** Of a document: room for other people's kinds, and far from what recursion can bear. */
const MAX_DOCUMENT_NESTING = 200;
/** A file that is all wrong needs no longer list. */
const MAX_PROBLEMS = 50;

/**
 * Reads manifests: YAML or JSON, any number of documents, `kind: List` and the lists of each kind. Never throws.
 *
 * @param file What positions name the file.
 */
export function parseManifest(text: string, file: string): ParsedManifest {
  const resources: ManifestResource[] = [];
  const problems: Problem[] = [];
  for (const [i, document] of readYamlDocuments(text).entries()) {
    const at = (line: number): SourcePosition => ({ file, document: i + 1, line });
    if ("problem" in document) {
      const message = `Cannot read this document: ${document.problem}`;
      problems.push({ severity: "error", message, source: at(document.line) });
    } else if (document.value !== null) {
      readDocument(document.value, at(document.lineOf([])), document.lineOf, resources, problems);
    }
  }
  return { resources, problems: boundedProblems(problems, MAX_PROBLEMS) };
}

function readDocument(
  value: unknown,
  position: SourcePosition,
  lineOf: LineOf,
  resources: ManifestResource[],
  problems: Problem[],
): void {
  const issue = plainDataIssue(value, MAX_DOCUMENT_NESTING);
  if (issue === undefined) readObject(value, position, lineOf, [], resources, problems);
  else {
    const message = `Cannot read this document: ${issue.message}`;
    problems.push({ severity: "error", message, source: { ...position, line: lineOf(issue.path) } });
  }
}

function readObject(
  value: unknown,
  position: SourcePosition,
  lineOf: LineOf,
  path: readonly (string | number)[],
  resources: ManifestResource[],
  problems: Problem[],
): void {
  const items = itemsOf(value);
  if (items !== undefined) {
    for (const [i, item] of items.entries()) {
      const at = [...path, "items", i];
      readObject(item, { ...position, line: lineOf(at) }, lineOf, at, resources, problems);
    }
    return;
  }
  const issues = validateEnvelope(value);
  const readable = issues.length === 0 ? (value as JsonObject) : withoutBadLabels(value, issues);
  const resource = readable === undefined ? undefined : applyDefaults(readCrd(withoutNulls(readable)));
  if (resource !== undefined) resources.push({ resource, source: position });
  for (const issue of issues)
    problems.push(problemOf(issue, resource ?? value, { ...position, line: lineOf([...path, ...issue.path]) }));
}

/** A null field is an absent one, in the metadata and beside it. */
export function withoutNulls(object: JsonObject): Resource {
  const filled = (fields: JsonObject): JsonObject =>
    Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
  return filled({ ...object, metadata: filled(object["metadata"] as JsonObject) }) as unknown as Resource;
}

function problemOf(issue: Issue, value: unknown, source: SourcePosition): Problem {
  const { kind, metadata } = isObject(value) ? value : {};
  const { name, namespace } = isObject(metadata) ? metadata : {};
  return {
    ...issue,
    source,
    ...(typeof kind === "string" && { kind }),
    ...(typeof namespace === "string" && { namespace }),
    ...(typeof name === "string" && { name }),
    ...(issue.severity === "warning" && { effect: "ignored" }),
  };
}
