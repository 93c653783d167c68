import { errorAt, type Resource } from "@bulrush/model";
import { type Problem, problemOf, type SourcePosition } from "../item/problem.ts";
import { builtInResources } from "./built-in.ts";
import type { SourcedResource } from "../item/resource.ts";
import type { ConvertedItem, ItemKey } from "../item/item.ts";
import { undeclaredNamespaces } from "./undeclared.ts";

export interface SourcedItem {
  readonly item: ConvertedItem;
  readonly source: SourcePosition | undefined;
}

export interface StoreItems {
  /** The converted items, unique by kind, namespace and name. */
  readonly items: readonly SourcedItem[];
  /** Resources that conversion skipped, such as host-networked pods. */
  readonly unlisted: readonly SourcedResource[];
  readonly problems: readonly Problem[];
}

/**
 * Converts resources to datastore items and adds the built-in resources. If two items have the same key, such as a
 * Calico Node and a Kubernetes Node, the first is used and the second is reported as a problem.
 */
export function storeItems(
  resources: readonly SourcedResource[],
  convert: (resource: Resource) => ConvertedItem | undefined,
): StoreItems {
  const byKey = new Map<string, SourcedItem>();
  const problems: Problem[] = [...undeclaredNamespaces(resources)];
  const unlisted: SourcedResource[] = [];
  for (const entry of resources) {
    const { resource, source } = entry;
    const item = convert(resource);
    if (item === undefined) {
      unlisted.push(entry);
      continue;
    }
    const key = keyOf(item);
    const first = byKey.get(key);
    if (first === undefined) byKey.set(key, { item, source });
    else problems.push(duplicateProblem({ item, source }, first));
  }
  for (const resource of builtInResources(resources.map((entry) => entry.resource))) {
    const item = convert(resource);
    if (item !== undefined && !byKey.has(keyOf(item))) byKey.set(keyOf(item), { item, source: undefined });
  }
  return { items: [...byKey.values()], unlisted, problems };
}

export function keyOf({ kind, namespace, name }: ItemKey): string {
  return `${kind} ${namespace}/${name}`;
}

function duplicateProblem({ item, source }: SourcedItem, first: SourcedItem): Problem {
  const { kind, name } = first.item.subject ?? first.item;
  const location = first.source === undefined ? "" : ` in ${first.source.file}:${first.source.line}`;
  return problemOf(
    item.subject ?? item,
    errorAt([], `Already defined by ${kind} ${name}${location}`),
    source,
    "ignored",
  );
}
