import { pushAll } from "@bulrush/base";
import {
  boundedProblems,
  type ManifestResource,
  type Problem,
  type SourcePosition,
  truncateProblem,
} from "@bulrush/convert";
import { findKubectlDifference, readYamlDocuments } from "@bulrush/kube/yaml";
import {
  applyDefaults,
  fieldsOf,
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
import { withoutNulls } from "../api/without-nulls.ts";

/**
 * The result of parsing a manifest. If there are errors, `resources` contains the objects that could still be parsed.
 */
export interface ParsedManifest {
  readonly resources: readonly ManifestResource[];
  readonly problems: readonly Problem[];
}

export const EMPTY_MANIFEST: ParsedManifest = { resources: [], problems: [] };

/** Returns the 1-based line number of a field path in a document, or 0 if it is unknown. */
type LineOf = (path: readonly (string | number)[]) => number;

type ListItems = (value: unknown, isItem: boolean) => readonly unknown[] | undefined;

/**
 * Maximum nesting depth of a document. It allows deep unrelated objects, such as CRDs, without risking a stack
 * overflow.
 */
const MAX_DOCUMENT_NESTING = 200;
/** Maximum number of problems reported per file. */
const MAX_PROBLEMS = 50;

/** One object of a manifest: a document, or an item of a list. */
export interface ManifestObject {
  readonly value: unknown;
  readonly position: SourcePosition;
  /** Returns the line of a field, given its path within `value`. */
  readonly lineOf: LineOf;
}

/**
 * Parses YAML or JSON manifests, including multiple documents, `kind: List` and typed lists. Never throws.
 *
 * @param file The file name to use in source positions.
 * @param read Turns each object into resources and problems.
 * @param listItems Returns the items of a list, given whether the value is itself an item.
 * @param duplicates How to treat a repeated key. Unless it is rejected, its last value wins.
 * @param ambiguity The severity if kubectl reads the file differently. A datastore only warns, because refusing a stored
 *   file would remove its policy.
 */
export function parseManifest(
  text: string,
  file: string,
  read: (object: ManifestObject) => ParsedManifest = readManifestObject,
  listItems: ListItems = itemsOf,
  duplicates: "reject" | "warn" | "accept" = "reject",
  ambiguity: Problem["severity"] = "warning",
): ParsedManifest {
  const resources: ManifestResource[] = [];
  const problems: Problem[] = [];
  for (const [i, document] of readYamlDocuments(text, duplicates !== "reject").entries()) {
    const positionAt = (line: number): SourcePosition => ({ file, document: i + 1, line });
    if ("problem" in document) {
      const message = `Cannot read this document: ${document.problem}`;
      problems.push({ severity: "error", message, source: positionAt(document.line) });
    } else if (document.value !== null) {
      const { value, lineOf, repeatedKeys = [] } = document;
      for (const { name, line } of duplicates === "warn" ? repeatedKeys : []) {
        const message = `The key "${name}" is repeated. kubectl uses the last value; bulrushctl apply and a file datastore reject the document`;
        problems.push({
          severity: "warning",
          code: "duplicate-definition",
          path: [],
          message,
          source: positionAt(line),
        });
      }
      const issue = plainDataIssue(value, MAX_DOCUMENT_NESTING);
      if (issue !== undefined && !salvagePolicy(value)) {
        const message = `Cannot read this document: ${issue.message}`;
        problems.push({ severity: "error", message, source: positionAt(lineOf(issue.path)) });
        continue;
      }
      for (const object of objectsOf({ value, position: positionAt(lineOf([])), lineOf }, listItems)) {
        const parsed = read(object);
        pushAll(resources, parsed.resources);
        pushAll(problems, parsed.problems);
      }
    }
  }
  const difference = findKubectlDifference(text);
  if (difference !== undefined) {
    const source = { file, document: 0, line: difference.line };
    problems.push({ severity: ambiguity, message: difference.problem, source });
  }
  return { resources, problems: boundedProblems(problems, MAX_PROBLEMS).map(truncateProblem) };
}

function* objectsOf(object: ManifestObject, listItems: ListItems, isItem = false): Iterable<ManifestObject> {
  const items = listItems(object.value, isItem);
  if (items === undefined) yield object;
  for (const [i, value] of items?.entries() ?? []) {
    const lineOf: LineOf = (path) => object.lineOf(["items", i, ...path]);
    yield* objectsOf({ value, position: { ...object.position, line: lineOf([]) }, lineOf }, listItems, true);
  }
}

/**
 * Checks that an object can be stored, and applies its defaults. Returns at most one resource.
 *
 * @param namespace Used instead of `default` if the object has no namespace.
 * @param decode Converts a custom resource to its v3 form.
 */
export function readManifestObject(
  { value: written, position, lineOf }: ManifestObject,
  namespace?: string,
  decode: typeof readCrd = readCrd,
): ParsedManifest {
  const value = namespace === undefined ? written : withNamespace(written, namespace);
  const issues = validateEnvelope(value);
  const sanitized = issues.length === 0 ? (value as JsonObject) : salvagePolicy(value);
  const decoded = sanitized === undefined ? undefined : decode(toResource(sanitized));
  const resource = decoded && applyDefaults(decoded);
  const hasImpliedTypes = "types" in fieldsOf(resource?.spec) && !("types" in fieldsOf(decoded?.spec));
  const isSalvaged = issues.length > 0;
  const flags = { ...(isSalvaged && { isSalvaged }), ...(hasImpliedTypes && { hasImpliedTypes }) };
  return {
    resources: resource ? [{ resource, source: position, ...flags }] : [],
    problems: issues.map((issue) => problemOf(issue, resource ?? value, { ...position, line: lineOf(issue.path) })),
  };
}

/** `applyDefaults` removes the namespace again if the kind is cluster-scoped. */
function withNamespace(value: unknown, namespace: string): unknown {
  if (!isObject(value) || !isObject(value["metadata"]) || (value["metadata"]["namespace"] ?? "") !== "") return value;
  return { ...value, metadata: { ...value["metadata"], namespace } };
}

/** Removes null fields from the top level and from `metadata`, because null is equivalent to absent. */
function toResource(object: JsonObject): Resource {
  return withoutNulls({ ...object, metadata: withoutNulls(object["metadata"] as JsonObject) }) as unknown as Resource;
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
