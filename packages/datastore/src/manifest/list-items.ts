import { isObject } from "@bulrush/model";

/**
 * Returns the items of a `List` or a typed list such as `PodList`, whose items inherit their kind. Returns undefined
 * for a non-list, and for a list without `items` so that a misspelled field is not read as an empty list.
 */
export function itemsOf(value: unknown): readonly unknown[] | undefined {
  if (!isObject(value) || typeof value["kind"] !== "string" || !value["kind"].endsWith("List")) return undefined;
  const { kind, apiVersion, items } = value;
  if (items === null) return [];
  if (!Array.isArray(items)) return undefined;
  if (kind === "List") return items;
  const itemKind = kind.slice(0, -"List".length);
  return items.map((item: unknown) => (isObject(item) ? { apiVersion, kind: itemKind, ...item } : item));
}
