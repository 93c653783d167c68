import type { Clock } from "@bulrush/base";
import { formatProblem, itemId, type ItemKey, type Problem, problemOf, type TrackedChange } from "@bulrush/convert";
import { isBlocking } from "@bulrush/model";
import type { Item } from "../api/driver.ts";
import type { DatastoreLogger } from "../api/logger.ts";

/** Maximum number of validation issues reported for one datastore object. */
const MAX_ISSUES_PER_ITEM = 20;
/**
 * Maximum number of resources per kind whose problems are reported in detail. For further resources, only the first
 * problem is reported.
 */
const MAX_DETAILED_ITEMS = 50;
/**
 * Maximum number of resources per kind in the list of problems. Resources beyond the limit are still logged and
 * counted.
 */
const MAX_LISTED_ITEMS = 1000;

interface Entry {
  readonly problems: readonly Problem[];
  readonly maxProblems: number;
  /** True if the resource cannot be used as written. `problems` then starts with the errors that make it unusable. */
  readonly isError: boolean;
  readonly sinceMs: number;
  readonly key: ItemKey;
}

/** A summary of the invalid resources of one kind. */
export interface InvalidItems {
  /** The number of invalid resources. */
  readonly items: number;
  /** The time at which the longest-invalid resource became invalid, in milliseconds since the epoch. */
  readonly sinceMs: number;
  /** The first problem of the resource that has been invalid the longest. */
  readonly oldest: Problem;
}

/**
 * Tracks the current validation problems of the items of one kind.
 *
 * Invariant: `#byItem` is ordered by the time each item's problems began. A change of severity resets that time.
 */
export class ItemProblems {
  readonly #byItem = new Map<string, Entry>();
  readonly #clock: Clock;
  readonly #logger: DatastoreLogger | undefined;
  readonly #onChange: () => void;

  constructor(clock: Clock, logger: DatastoreLogger | undefined, onChange: () => void) {
    this.#clock = clock;
    this.#logger = logger;
    this.#onChange = onChange;
  }

  /** Replaces the problems of an item, and logs them if they changed. */
  set(item: Omit<Item, "revision">, { issues, effect }: Omit<TrackedChange, "sent">): void {
    if (issues.length === 0) return this.delete(item);
    const id = itemId(item);
    const existing = this.#byItem.get(id);
    const maxProblems = existing?.maxProblems ?? (this.#byItem.size < MAX_DETAILED_ITEMS ? MAX_ISSUES_PER_ITEM : 1);
    const problems = [...issues.filter(isBlocking), ...issues.filter((issue) => !isBlocking(issue))]
      .slice(0, maxProblems)
      .map((issue) => problemOf(item.subject ?? item, issue, item.source, isBlocking(issue) ? effect : undefined));
    if (JSON.stringify(existing?.problems) === JSON.stringify(problems)) return;
    // An invalid FelixConfiguration field does not block the resource, but counts as an error because agents cannot use
    // it.
    const isError = issues.some(
      item.kind === "FelixConfiguration" ? ({ severity }) => severity === "error" : isBlocking,
    );
    for (const problem of problems)
      this.#logger?.[isError ? "error" : "warn"]("Invalid resource in the datastore", {
        problem: formatProblem(problem),
      });
    const isSameSeverity = existing?.isError === isError;
    if (!isSameSeverity) this.#byItem.delete(id);
    const sinceMs = isSameSeverity ? existing.sinceMs : this.#clock.nowMs();
    const key = { kind: item.kind, namespace: item.namespace, name: item.name };
    this.#byItem.set(id, { problems, maxProblems, isError, sinceMs, key });
    this.#onChange();
  }

  delete({ kind, namespace, name }: ItemKey): void {
    if (this.#byItem.size === 0 || !this.#byItem.delete(itemId({ kind, namespace, name }))) return;
    this.#logger?.info("Invalid resource was fixed or deleted", { kind, namespace, name });
    this.#onChange();
  }

  /** Drops the problems of the items that no longer exist. */
  retain(exists: (key: ItemKey) => boolean): void {
    const { size } = this.#byItem;
    for (const [id, { key }] of this.#byItem) if (!exists(key)) this.#byItem.delete(id);
    if (this.#byItem.size < size) this.#onChange();
  }

  /**
   * Lists the problems of up to MAX_LISTED_ITEMS resources. Resources are chosen round-robin by namespace, so that one
   * namespace cannot fill the list.
   */
  list(): Problem[] {
    const byNamespace = Map.groupBy(this.#byItem.values(), ({ problems }) => problems[0]?.namespace);
    return [...byNamespace.values()]
      .flatMap((entries) => entries.slice(0, MAX_LISTED_ITEMS).map((entry, turn) => ({ ...entry, turn })))
      .sort((a, b) => a.turn - b.turn)
      .slice(0, MAX_LISTED_ITEMS)
      .flatMap(({ problems, sinceMs }) => problems.map((problem) => ({ ...problem, sinceMs })));
  }

  /** Summarizes the invalid items, or returns undefined if there are no invalid items. Warnings are excluded. */
  invalidItems(): InvalidItems | undefined {
    const invalid = [...this.#byItem.values()].filter(({ isError }) => isError);
    const [first] = invalid;
    return first?.problems[0] && { items: invalid.length, sinceMs: first.sinceMs, oldest: first.problems[0] };
  }
}
