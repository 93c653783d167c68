import { compareStrings } from "@bulrush/base";
import { type ConversionOptions, toItem } from "../boundary/datastore.ts";
import { type DatastoreKind, type Resource, type Update, validateResource } from "@bulrush/model";
import { type Problem, problemOf } from "../item/problem.ts";
import { type ManifestResource, type SourcedResource, resourceIdOf } from "../item/resource.ts";
import { converterOf } from "../v1/converters.ts";
import { storeItems } from "./items.ts";
import { KeyTracker } from "./key-tracker.ts";

export interface ConversionResult {
  /** The v1 updates, sorted by key path. All have the type "new". */
  readonly updates: readonly Update[];
  /** Every validation and conversion issue, including those of resources that produce no update. */
  readonly problems: readonly Problem[];
}

/**
 * Validates Calico and Kubernetes resources (with defaults applied) and converts them to the updates that a syncer
 * would send for a datastore that holds them. Adds the built-in resources. Of two resources with the same key, the
 * first is used and the second is reported.
 */
export function convertResources(
  resources: Iterable<Resource | ManifestResource>,
  options: ConversionOptions = {},
): ConversionResult {
  const entries = [...resources].map((entry): SourcedResource => ("resource" in entry ? entry : { resource: entry }));
  const store = storeItems(entries, (resource) => toItem(resource, options));
  const problems = [...store.problems];
  for (const { resource, source } of store.unlisted)
    for (const issue of validateResource(resource)) problems.push(problemOf(resourceIdOf(resource), issue, source));

  const trackers = new Map<DatastoreKind, KeyTracker>();
  const updates = new Map<string, Update>();
  // Convert the cheapest resources first, which is the order in which a namespace's budget admits them. A later
  // resource then never pushes an already converted resource over the budget.
  const items = store.items.toSorted(
    ({ item: a }, { item: b }) =>
      (a.charge?.amount ?? 0) - (b.charge?.amount ?? 0) || (a.charge ? compareStrings(a.name, b.name) : 0),
  );
  for (const { item, source } of items) {
    const tracker = trackers.get(item.kind) ?? new KeyTracker(converterOf(item.kind, options));
    trackers.set(item.kind, tracker);
    const change = tracker.set(item, "1");
    for (const update of change.updates) updates.set(update.path, { ...update, type: "new" });
    for (const issue of change.issues) problems.push(problemOf(item.subject ?? item, issue, source));
  }
  return { updates: [...updates.values()].sort((a, b) => compareStrings(a.path, b.path)), problems };
}
