import type { ResourceId } from "@bulrush/convert";
import { isObject, lookupKind, type Resource } from "@bulrush/model";
import { readCrd } from "../../../manifest/crd-codec.ts";
import { itemsOf } from "../../../manifest/list-items.ts";
import { withoutNulls } from "../../../manifest/parse.ts";

/** The path of a resource in a document: [] for the document root, or `items` indexes for a resource in a List. */
export type ItemPath = readonly (string | number)[];

/** Returns the path of the first matching resource in a parsed document, or undefined. */
export function locate(value: unknown, id: ResourceId, path: ItemPath = []): ItemPath | undefined {
  const items = itemsOf(value);
  if (items === undefined) return matchesId(value, id) ? path : undefined;
  for (const [i, item] of items.entries()) {
    const found = locate(item, id, [...path, "items", i]);
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * Returns true if the value has the specified identity. Skips validation so that malformed resources can be replaced or
 * removed.
 */
function matchesId(value: unknown, id: ResourceId): boolean {
  if (!isObject(value) || typeof value["apiVersion"] !== "string" || typeof value["kind"] !== "string") return false;
  const facts = lookupKind(value["apiVersion"], value["kind"]);
  if (facts?.apiVersion !== id.apiVersion || facts.kind !== id.kind || !isObject(value["metadata"])) return false;
  const { name, namespace } = withoutNulls(value).metadata as { name?: unknown; namespace?: unknown };
  const effectiveNamespace = facts.namespaced ? (namespace ?? "") || "default" : "";
  return effectiveNamespace === id.namespace && (name === id.name || decodedName(value) === id.name);
}

/** Returns the resource name after CRD decoding, which may take the name from the metadata annotation. */
function decodedName(value: Record<string, unknown>): string | undefined {
  try {
    return readCrd(withoutNulls(value) as unknown as Resource).metadata.name;
  } catch {
    return undefined;
  }
}
