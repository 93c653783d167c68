import {
  boundedProblems,
  type ManifestResource,
  type Problem,
  type SourcePosition,
  truncateProblem,
} from "@bulrush/convert";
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
import { salvagePolicy } from "./salvage.ts";

/**
 * The result of parsing a manifest. If there are errors, `resources` contains the objects that could still be parsed.
 */
export interface ParsedManifest {
  readonly resources: readonly ManifestResource[];
  readonly problems: readonly Problem[];
}

/** Returns the 1-based line number of a field path in a document, or 0 if it is unknown. */
type LineOf = (path: readonly (string | number)[]) => number;

/**
 * Maximum nesting depth of a document. It allows deep unrelated objects, such as CRDs, without risking a stack
 * overflow.
 */
const MAX_DOCUMENT_NESTING = 200;
/** Maximum number of problems reported per file. */
const MAX_PROBLEMS = 50;

/**
 * Parses YAML or JSON manifests, including multiple documents, `kind: List` and typed lists. Never throws.
 *
 * @param file The file name to use in source positions.
 */
export function parseManifest(text: string, file: string): ParsedManifest {
  const resources: ManifestResource[] = [];
  const problems: Problem[] = [];
  for (const [i, document] of readYamlDocuments(text).entries()) {
    const positionAt = (line: number): SourcePosition => ({ file, document: i + 1, line });
    if ("problem" in document) {
      const message = `Cannot read this document: ${document.problem}`;
      problems.push({ severity: "error", message, source: positionAt(document.line) });
    } else if (document.value !== null) {
      readDocument(document.value, positionAt(document.lineOf([])), document.lineOf, resources, problems);
    }
  }
  return { resources, problems: boundedProblems(problems, MAX_PROBLEMS).map(truncateProblem) };
}

function readDocument(
  value: unknown,
  position: SourcePosition,
  lineOf: LineOf,
  resources: ManifestResource[],
  problems: Problem[],
): void {
  const issue = plainDataIssue(value, MAX_DOCUMENT_NESTING);
  if (issue === undefined || salvagePolicy(value)) readObject(value, position, lineOf, [], resources, problems);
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
      const itemPath = [...path, "items", i];
      readObject(item, { ...position, line: lineOf(itemPath) }, lineOf, itemPath, resources, problems);
    }
    return;
  }
  const issues = validateEnvelope(value);
  const sanitized = issues.length === 0 ? (value as JsonObject) : salvagePolicy(value);
  const resource = sanitized === undefined ? undefined : applyDefaults(readCrd(withoutNulls(sanitized)));
  if (resource !== undefined)
    resources.push({ resource, source: position, ...(issues.length > 0 && { isSalvaged: true }) });
  for (const issue of issues)
    problems.push(problemOf(issue, resource ?? value, { ...position, line: lineOf([...path, ...issue.path]) }));
}

/** Removes null fields from the top level and from `metadata`, because null is equivalent to absent. */
export function withoutNulls(object: JsonObject): Resource {
  const omitNulls = (fields: JsonObject): JsonObject =>
    Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
  return omitNulls({ ...object, metadata: omitNulls(object["metadata"] as JsonObject) }) as unknown as Resource;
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
