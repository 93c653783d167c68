import { documentValue, YAML_OPTIONS } from "@bulrush/kube/yaml";
import type { ResourceId } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { type Document, parseDocument, visit } from "yaml";
import { DatastoreError } from "../../../api/errors.ts";
import { setAt } from "./edit-node.ts";
import { type ItemPath, locate } from "./locate.ts";

const MARKER = /^---(?=[ \t\r\n]|$)/m;
/** Matches a YAML end marker or directive, which makes it unsafe to split the text at `---` alone. */
const END_OR_DIRECTIVE = /^(?:\.\.\.(?:[ \t\r\n]|$)|%)/m;

/**
 * Returns the manifest text with one resource replaced. Other documents are preserved byte for byte, and unchanged
 * fields of the edited document keep their comments.
 *
 * @throws DatastoreError DATASTORE_CONFLICT if the manifest no longer contains the resource, or DATASTORE_NOT_SUPPORTED
 * if it has YAML end markers or directives.
 */
export function replaceInManifest(text: string, id: ResourceId, resource: Resource, file: string): string {
  const json = parseJson(text);
  if (json !== undefined)
    return renderJson(setIn(json.value, requirePath(locate(json.value, id), id, file), resource), text);
  return editYaml(text, id, file, (document, path) => {
    setAt(document, path, resource);
    return true;
  });
}

/**
 * Returns the manifest text with one resource removed, or undefined if only comments would remain.
 *
 * @throws DatastoreError with the same codes as {@link replaceInManifest}.
 */
export function removeFromManifest(text: string, id: ResourceId, file: string): string | undefined {
  const json = parseJson(text);
  if (json !== undefined) {
    const path = requirePath(locate(json.value, id), id, file);
    if (path.length === 0 || isOnlyItem(json.value, path)) return undefined;
    return renderJson(setIn(json.value, path, undefined), text);
  }
  const rest = editYaml(text, id, file, (document, path) => {
    if (path.length === 0 || isOnlyItem(document.toJS(), path)) return false;
    document.deleteIn(path);
    return true;
  });
  return splitDocuments(rest, file).every((chunk) => parse(chunk).contents === null) ? undefined : rest;
}

/** Applies `edit` to the YAML document that contains the resource. Removes the document if `edit` returns false. */
function editYaml(
  text: string,
  id: ResourceId,
  file: string,
  edit: (document: Document, path: ItemPath) => boolean,
): string {
  const chunks = splitDocuments(text, file);
  for (const [i, chunk] of chunks.entries()) {
    const document = parse(chunk);
    const value = valueIfValid(document);
    const path = locate(value, id);
    if (path === undefined) continue;
    expandAliases(document, value);
    chunks[i] = edit(document, path) ? renderLike(document, chunk) : "";
    return chunks.join("");
  }
  return requirePath(undefined, id, file) as never;
}

function valueIfValid(document: Document): unknown {
  try {
    return documentValue(document);
  } catch {
    return undefined;
  }
}

/** Expands aliases, merge keys and tags, so that an edit cannot change the meaning of another part of the document. */
function expandAliases(document: Document, value: unknown): void {
  let isIndirect = false;
  visit(document, {
    Alias: () => void (isIndirect = true),
    Scalar: (_, node) => void (isIndirect ||= node.value === "<<" || node.tag !== undefined),
  });
  if (isIndirect) document.contents = document.createNode(value, { aliasDuplicateObjects: false });
}

/** Splits YAML text into documents. A `---` token at the start of a line is always a document marker. */
function splitDocuments(text: string, file: string): string[] {
  if (END_OR_DIRECTIVE.test(text)) {
    const message = `Cannot edit "${file}" because it has YAML directives or end markers (% or ...); edit it manually`;
    throw new DatastoreError(message, { code: "DATASTORE_NOT_SUPPORTED", op: "Write manifests", data: { file } });
  }
  const chunks: string[] = [];
  let rest = text;
  for (;;) {
    const offset = rest.slice(1).search(MARKER) + 1;
    if (offset === 0) return [...chunks, rest];
    chunks.push(rest.slice(0, offset));
    rest = rest.slice(offset);
  }
}

function parse(chunk: string): Document {
  return parseDocument(chunk, YAML_OPTIONS);
}

/** Serializes a YAML document with the indentation, brace spacing and line endings of its original text. */
function renderLike(document: Document, chunk: string): string {
  const indent = /^( {2,8})\S/m.exec(chunk)?.[1]?.length ?? 2;
  const isFlat = /^( *)[^\s#-][^\n]*:[ \t]*\r?\n\1- /m.test(chunk);
  const text = document.toString({
    lineWidth: 0,
    indent: isFlat ? 2 : indent,
    indentSeq: !isFlat,
    flowCollectionPadding: !/[{[][^\s\]}]/.test(chunk),
  });
  const terminated = text.endsWith("\n") ? text : `${text}\n`;
  return chunk.includes("\r\n") ? terminated.replaceAll("\n", "\r\n") : terminated;
}

function parseJson(text: string): { readonly value: unknown } | undefined {
  if (!/^\s*{/.test(text)) return undefined;
  try {
    return { value: JSON.parse(text) };
  } catch {
    return undefined;
  }
}

/** Serializes JSON with the indentation of the original text. */
function renderJson(value: unknown, text: string): string {
  return JSON.stringify(value, undefined, /\n([ \t]+)"/.exec(text)?.[1]) + (text.endsWith("\n") ? "\n" : "");
}

/** Returns a copy of `root` with `value` at `path`. An undefined value removes the array element at that path. */
function setIn(root: unknown, path: ItemPath, value: unknown): unknown {
  const [step, ...rest] = path;
  if (step === undefined) return value;
  if (Array.isArray(root) && typeof step === "number")
    return rest.length === 0 && value === undefined
      ? root.toSpliced(step, 1)
      : root.with(step, setIn(root[step], rest, value));
  const fields = root as Record<string, unknown>;
  return { ...fields, [step]: setIn(fields[step], rest, value) };
}

/** Returns true if every array along `path` has exactly one element. */
function isOnlyItem(root: unknown, path: ItemPath): boolean {
  let current = root;
  for (const step of path) {
    if (Array.isArray(current) && current.length !== 1) return false;
    current = (current as Record<string | number, unknown>)[step];
  }
  return true;
}

function requirePath(path: ItemPath | undefined, id: ResourceId, file: string): ItemPath {
  if (path !== undefined) return path;
  const name = id.namespace === "" ? id.name : `${id.namespace}/${id.name}`;
  const message = `${id.kind} ${name} is no longer in "${file}"`;
  throw new DatastoreError(message, { code: "DATASTORE_CONFLICT", op: "Write manifests", data: { file } });
}
