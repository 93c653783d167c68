import type { Clock } from "@bulrush/base";
import { formatProblem, type ItemKey, type Problem, problemOf, type TrackedChange } from "@bulrush/convert";
import { isBlocking } from "@bulrush/model";
import type { Item } from "../api/driver.ts";
import type { DatastoreLogger } from "../api/logger.ts";

/** What is told of one item at most. */
const MAX_ISSUES_AN_ITEM = 20;
/** How many items are remembered at most; more are only counted. */
const MAX_ITEMS = 1000;

interface Entry {
  readonly problems: readonly Problem[];
  /** The item cannot be used as written. Blocking problems come first. */
  readonly isError: boolean;
  readonly sinceMs: number;
  generation: number;
}

/** The stored things of one kind that cannot be used as they are written. */
export interface UnusableItems {
  /** At least 1, and at most as many as are remembered (1,000). */
  readonly items: number;
  /** Since when the oldest of them is so, clock milliseconds. */
  readonly sinceMs: number;
  /** What is wrong with the oldest. */
  readonly oldest: Problem;
}

/**
 * What could not be read of the items of one kind, for as long as it is so. Bounded.
 *
 * Invariant: `#byItem` is in the order in which the items went wrong; one whose warnings become an error goes to the end.
 */
export class ItemProblems {
  readonly #byItem = new Map<string, Entry>();
  readonly #clock: Clock;
  readonly #logger: DatastoreLogger | undefined;
  readonly #onChange: () => void;
  #generation = 0;

  constructor(clock: Clock, logger: DatastoreLogger | undefined, onChange: () => void) {
    this.#clock = clock;
    this.#logger = logger;
    this.#onChange = onChange;
  }

  /** Replaces the problems of an item, and logs them if they changed. */
  set(item: Item, { issues, effect }: TrackedChange): void {
    if (issues.length === 0) return this.delete(item);
    const problems = [...issues.filter(isBlocking), ...issues.filter((issue) => !isBlocking(issue))]
      .slice(0, MAX_ISSUES_AN_ITEM)
      .map((issue) => problemOf(item.subject ?? item, issue, item.source, isBlocking(issue) ? effect : undefined));
    const id = `${item.namespace}/${item.name}`;
    const known = this.#byItem.get(id);
    if (known !== undefined) {
      known.generation = this.#generation;
      if (JSON.stringify(known.problems) === JSON.stringify(problems)) return;
    }
    // An invalid setting does not block its resource, but agents cannot use it either.
    const isError = issues.some(
      item.kind === "FelixConfiguration" ? ({ severity }) => severity === "error" : isBlocking,
    );
    for (const problem of problems)
      this.#logger?.[isError ? "error" : "warn"]("Invalid resource in the datastore", {
        problem: formatProblem(problem),
      });
    if (known === undefined && this.#byItem.size >= MAX_ITEMS) return;
    const isAsBad = known?.isError === isError;
    if (!isAsBad) this.#byItem.delete(id);
    const sinceMs = isAsBad ? known.sinceMs : this.#clock.nowMs();
    this.#byItem.set(id, { problems, isError, sinceMs, generation: this.#generation });
    this.#onChange();
  }

  delete({ kind, namespace, name }: ItemKey): void {
    if (!this.#byItem.delete(`${namespace}/${name}`)) return;
    this.#logger?.info("Invalid resource was fixed or deleted", { kind, namespace, name });
    this.#onChange();
  }

  startResync(): void {
    this.#generation++;
  }

  /** Forgets items that the full list did not have. */
  finishResync(): void {
    let changed = false;
    for (const [id, entry] of this.#byItem) {
      if (entry.generation < this.#generation) changed = this.#byItem.delete(id) || changed;
    }
    if (changed) this.#onChange();
  }

  list(): Problem[] {
    return [...this.#byItem.values()].flatMap(({ problems, sinceMs }) =>
      problems.map((problem) => ({ ...problem, sinceMs })),
    );
  }

  /** Undefined when every item can be used. Warnings do not count. */
  unusable(): UnusableItems | undefined {
    let oldest: Entry | undefined;
    let items = 0;
    for (const entry of this.#byItem.values()) {
      if (!entry.isError) continue;
      items++;
      oldest ??= entry;
    }
    const problem = oldest?.problems[0];
    return oldest === undefined || problem === undefined
      ? undefined
      : { items, sinceMs: oldest.sinceMs, oldest: problem };
  }
}
