import { compareStrings } from "@bulrush/base";
import { type ConversionOptions, toItem } from "../boundary/datastore.ts";
import type { Budget } from "../budget/budget.ts";
import { BudgetLedger } from "../budget/ledger.ts";
import type { ItemKey } from "../item/item.ts";
import { type DatastoreKind, type Issue, type Resource, type Update, validateResource } from "@bulrush/model";
import { type Problem, problemOf } from "../item/problem.ts";
import { type ManifestResource, type SourcedResource, resourceIdOf } from "../item/resource.ts";
import { converterOf } from "../v1/converters.ts";
import { keyOf, type SourcedItem, storeItems } from "./items.ts";
import { KeyTracker, type TrackedChange } from "./key-tracker.ts";

export interface ConversionResult {
  /** The v1 updates, sorted by key path. All have the type "new". */
  readonly updates: readonly Update[];
  /** The resources in v3 form, before any is replaced because it exceeds the budget. */
  readonly items: readonly SourcedItem[];
  /** Every validation and conversion issue, including those of resources that produce no update. */
  readonly problems: readonly Problem[];
  /** The use of each namespace's budget. */
  readonly ledger: BudgetLedger;
}

/**
 * Validates Calico and Kubernetes resources (with defaults applied) and converts them to the updates that a syncer
 * would send for a datastore that holds them. Adds the built-in resources. Of two resources with the same key, the
 * first is used and the second is reported.
 */
export function convertResources(
  resources: Iterable<Resource | ManifestResource>,
  options: ConversionOptions & { readonly budget?: Budget | undefined } = {},
): ConversionResult {
  const entries = [...resources].map((entry): SourcedResource => ("resource" in entry ? entry : { resource: entry }));
  const store = storeItems(entries, (resource) => toItem(resource, options));
  const problems = [...store.problems];
  for (const { resource, source } of store.unlisted)
    for (const issue of validateResource(resource)) problems.push(problemOf(resourceIdOf(resource), issue, source));

  const trackers = new Map<DatastoreKind, KeyTracker>();
  const updates = new Map<string, Update>();
  const issues = new Map<string, readonly Issue[]>();
  const ledger = new BudgetLedger(options.budget);
  const onChange = (item: ItemKey, change: TrackedChange): void => {
    // Deletions occur here too, because a smaller object can take the place of an earlier one in the budget.
    for (const update of change.updates) {
      if (update.value === undefined) updates.delete(update.path);
      else updates.set(update.path, { ...update, type: "new" });
    }
    issues.set(keyOf(item), change.issues);
  };
  for (const { item } of store.items) {
    const tracker = trackers.get(item.kind) ?? new KeyTracker(converterOf(item.kind, options), { ledger, onChange });
    trackers.set(item.kind, tracker);
    const change = tracker.set(item, "1");
    onChange(item, change);
  }

  for (const { item, source } of store.items) {
    const subject = item.subject ?? item;
    for (const issue of issues.get(keyOf(item)) ?? []) problems.push(problemOf(subject, issue, source));
  }
  const sorted = [...updates.values()].sort((a, b) => compareStrings(a.path, b.path));
  return { updates: sorted, items: store.items, problems, ledger };
}
