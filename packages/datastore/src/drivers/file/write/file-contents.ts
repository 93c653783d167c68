/** Decides what a manifest file contains after a write. A resource is replaced as a whole; no YAML is edited. */
import { tryParseJson } from "@bulrush/base";
import { resourceIdentity } from "@bulrush/convert";
import { formatYaml } from "@bulrush/kube/yaml";
import type { Resource } from "@bulrush/model";
import { itemsOf } from "../../../manifest/list-items.ts";
import { parseManifest } from "../../../manifest/parse.ts";

/** The start marker and comments in front of a YAML document. */
const PREAMBLE = /^(?:---\s+)?(?:\s*#.*\n)*/;

/** Returns whether a manifest has exactly one object, and no document that cannot be read. */
export function hasOneObject(text: string): boolean {
  let count = 0;
  const { problems } = parseManifest(text, "", () => {
    count++;
    return { resources: [], problems: [] };
  });
  return count === 1 && problems.every(({ severity }) => severity !== "error");
}

/**
 * Replaces the YAML document or the item of a JSON list that defines a resource. Everything else is kept, including
 * the comments above the document. Returns undefined if the resource shares its document with others.
 */
export function withDocumentReplaced(text: string, resource: Resource): string | undefined {
  const isOwnDocument = (document: string): boolean =>
    hasOneObject(document) &&
    parseManifest(document, "").resources.some(
      (entry) => resourceIdentity(entry.resource) === resourceIdentity(resource),
    );
  const json = tryParseJson(text) as object | undefined;
  if (json === undefined) {
    const documents = text.split(/^(?=---\s)/m);
    const index = documents.findIndex(isOwnDocument);
    const preamble = PREAMBLE.exec(documents[index] ?? "")?.[0].replace(/^--- +(?!#)/, "---\n");
    return index < 0 ? undefined : documents.with(index, preamble + formatYaml(resource)).join("");
  }
  const items = itemsOf(json);
  const index = (items ?? [json]).findIndex((item) => isOwnDocument(JSON.stringify(item)));
  if (index < 0) return undefined;
  return `${JSON.stringify(items ? { ...json, items: items.with(index, resource) } : resource, undefined, 2)}\n`;
}
