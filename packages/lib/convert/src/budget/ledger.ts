import { deflateRawSync, inflateRawSync } from "node:zlib";
import { addCount, compareStrings, copyString, must, setOrDelete, truncate } from "@bulrush/base";
import type { DatastoreKind, Issue } from "@bulrush/model";
import type { ConvertedItem, ItemKey } from "../item/item.ts";
import { namespaceOf } from "../kubernetes/profile.ts";
import type { RollbackResource } from "../rollback/attach.ts";
import {
  type Budget,
  type Charge,
  chargeOf,
  type Count,
  COUNTS,
  DEFAULT_BUDGET,
  excessIssues,
  formatUse,
  isCharged,
  memoryChargeOf,
  nearBudgetIssues,
  overBudgetIssue,
  type BudgetUse,
} from "./budget.ts";
import { placeholderOf } from "./placeholder.ts";

/** Values up to this JSON length are retained without compression. */
const MAX_PLAIN_LENGTH = 2048;
/**
 * A namespace's objects are retained up to this many times its budget of bytes. The others must be read again before
 * they can return, which takes the deletion of nearly that amount, and so cannot happen often.
 */
const RETAINED_BUDGETS = 8;
/** The same for the objects that count toward `memory`. */
const RETAINED_MEMORY_BUDGETS = 4;

/** One version of an object. A policy with an unconfirmed change has two. */
interface Version {
  readonly id: string;
  readonly isPrevious: boolean;
  readonly charge: Charge;
  /** The order of admission: by `isStaged`, by the `rank` in the count, by `share`, and then by ID. */
  readonly isStaged: boolean;
  readonly rank: Budget;
  readonly share: number;
  /** A count that this version exceeds on its own. It then takes no room from other objects. */
  readonly exceeds: Count | undefined;
  /** The count in which this version does not fit, if any. */
  rejectedBy?: Count | undefined;
  /** Whether only the placeholder of this version is retained. */
  isDiscarded?: true;
}

interface Entry {
  /** The item without its value. */
  item: ConvertedItem;
  /** The serialized value, from which the item is rebuilt when it starts or stops fitting. */
  packed: string;
  readonly versions: readonly Version[];
  readonly owner: BudgetOwner;
  /** Whether a change or deletion of the item is on its way. */
  isSuperseded?: true;
}

/** The receiver of the effects that a change to another object has on an item. */
export interface BudgetOwner {
  /** Receives the item or its placeholder when the item starts or stops fitting. */
  onChange(item: ConvertedItem): void;
  /** Called when the item fits again but was not retained, so that it must be set again. */
  onMissing(): void;
}

/** An object's demand on its namespace's budget: a charge for each version, the previous one first. */
export interface BudgetDemand extends ItemKey {
  readonly charges: readonly Charge[];
}

/** Counts an item, which takes time in proportion to its size. Returns undefined if it is not charged. */
export function demandOf(item: ConvertedItem): BudgetDemand | undefined {
  const { kind, namespace, name } = item;
  if (!isCharged(kind)) {
    const charge = memoryChargeOf(item);
    return charge && namespaceOf(item) !== "" ? { kind, namespace, name, charges: [charge] } : undefined;
  }
  const value: RollbackResource | undefined = item.value;
  if (value === undefined) return { kind, namespace, name, charges: [] };
  const previous = value.rollback?.previous;
  const versions = previous ? [{ ...value, spec: previous }, value] : [value];
  return { kind, namespace, name, charges: versions.map((version) => chargeOf(kind, version)) };
}

interface Account {
  readonly entries: Map<string, Entry>;
  readonly quotas: readonly BudgetQuota[];
  /** The larger quotas beyond which only the placeholder of a rejected version is retained. */
  readonly retentions: readonly BudgetQuota[];
  setSelectors: number;
}

/**
 * Charges objects to their namespace's budget, and replaces those that do not fit with placeholders.
 * The smallest objects are admitted first, so the outcome depends only on the current objects, and a large object
 * cannot displace a smaller one. The exception is temporary: see {@link BudgetLedger.supersede}.
 */
export class BudgetLedger {
  readonly budget: Budget;
  readonly #accounts = new Map<string, Account>();

  constructor(budget: Budget = DEFAULT_BUDGET) {
    this.budget = budget;
  }

  /** Returns the total use of a namespace's objects, including the rejected ones. */
  usageOf(namespace: string): Budget {
    const { quotas } = this.#accountOf(namespace);
    return perCount((_, i) => must(quotas[i], "a quota").requested.total);
  }

  /** Returns the most IP sets that the admitted policies of a namespace can use. */
  setsOf(namespace: string): number {
    const quota = this.#accounts.get(namespace)?.quotas.find(({ count }) => count === "sets");
    return Math.min(quota?.requested.total ?? 0, this.budget.sets);
  }

  /** Returns the number of a namespace's rules that may get the domain names of its NetworkSets. */
  setSelectorsOf(namespace: string): number {
    return this.#accounts.get(namespace)?.setSelectors ?? 0;
  }

  /**
   * Returns the effect of writing an object, in place of any stored item with its key, without changing the ledger: an
   * error for each count that the write increases beyond its limit, and a warning for each that ends at 80% or more.
   */
  review(item: BudgetDemand): Issue[] {
    const namespace = namespaceOf(item);
    const { entries, quotas } = this.#accountOf(namespace);
    const stored = entries.get(idOf(item))?.versions ?? [];
    const written = this.#versionsOf(item);
    const before = this.usageOf(namespace);
    const after = perCount((_, i) => must(quotas[i], "a quota").totalWith(stored, written));
    // A write that adds nothing is accepted, so that a namespace can shrink, unless the object itself can never fit.
    const tolerated = perCount((count) => (written.some(({ exceeds }) => exceeds === count) ? 0 : before[count]));
    const errors = excessIssues(namespace, tolerated, after, this.budget);
    return [...errors, ...nearBudgetIssues(namespace, after, this.budget)];
  }

  /** Charges an added or modified item. Returns it, or its placeholder if it does not fit. */
  set(item: ConvertedItem, owner: BudgetOwner): ConvertedItem {
    const demand = demandOf(item);
    if (demand === undefined) {
      // An earlier version may have been large enough to count.
      this.delete(item);
      return item;
    }
    const versions = this.#versionsOf(demand);
    // An object that can never fit is not retained in full.
    for (const version of versions) version.rejectedBy = version.exceeds;
    this.#replace(item, { ...this.#retained(item, versions), versions, owner });
    return this.#outcome(item, versions);
  }

  delete(key: ItemKey): void {
    if (this.#entryOf(key) !== undefined) this.#replace(key, undefined);
  }

  /**
   * Keeps an item that does not fit from being admitted until it is deleted or set again. Its rules would otherwise
   * take effect after its author has withdrawn them.
   */
  supersede(key: ItemKey): void {
    const entry = this.#entryOf(key);
    if (entry !== undefined) entry.isSuperseded = true;
  }

  isSuperseded(key: ItemKey): boolean {
    return this.#entryOf(key)?.isSuperseded === true;
  }

  #entryOf(key: ItemKey): Entry | undefined {
    return this.#accounts.get(namespaceOf(key))?.entries.get(idOf(key));
  }

  #accountOf(namespace: string): Account {
    return (
      this.#accounts.get(namespace) ?? {
        entries: new Map(),
        quotas: COUNTS.map((count) => new BudgetQuota(count, this.budget[count])),
        retentions: [
          new BudgetQuota("bytes", RETAINED_BUDGETS * this.budget.bytes),
          new BudgetQuota("memory", RETAINED_MEMORY_BUDGETS * this.budget.memory),
        ],
        setSelectors: 0,
      }
    );
  }

  #versionsOf(item: BudgetDemand): Version[] {
    const { kind, charges } = item;
    // An unconfirmed change ranks after the version that it replaces, so that it cannot displace that version.
    let rank = perCount(() => 0);
    return charges.map((charge, index) => {
      rank = perCount((count) => rank[count] + amountOf(charge[count]));
      return {
        id: idOf(item),
        isPrevious: index < charges.length - 1,
        charge,
        isStaged: kind.startsWith("Staged"),
        rank,
        share: COUNTS.reduce((sum, count) => sum + rank[count] / this.budget[count], 0),
        exceeds: COUNTS.find((count) => amountOf(charge[count]) > this.budget[count]),
      };
    });
  }

  #replace(key: ItemKey, entry: Entry | undefined): void {
    const namespace = namespaceOf(key);
    const account = this.#accountOf(namespace);
    const { entries } = account;
    const removed = entries.get(idOf(key))?.versions ?? [];
    const added = entry?.versions ?? [];
    for (const { charge } of removed) account.setSelectors -= charge.setSelectors;
    for (const { charge } of added) account.setSelectors += charge.setSelectors;
    setOrDelete(entries, idOf(key), entry);
    if (entries.size > 0) this.#accounts.set(namespace, account);
    else this.#accounts.delete(namespace);

    const changed = this.#updateAdmission(account, removed, added);
    this.#updateRetention(account, removed, added);
    for (const other of changed) {
      if (other === entry) continue;
      const outcome = this.#outcome(unpack(other), other.versions);
      other.owner.onChange(outcome);
    }
  }

  /** Replaces versions in the quotas. Returns the entries in which the `rejectedBy` of a version has changed. */
  #updateAdmission({ entries, quotas }: Account, removed: readonly Version[], added: readonly Version[]): Set<Entry> {
    const moved = quotas.flatMap((quota) => quota.replace(removed, added));
    const changed = new Set<Entry>();
    for (const version of [...added, ...moved]) {
      const entry = must(entries.get(version.id), "a charged object");
      const rejectedBy = version.exceeds ?? quotas.find((quota) => quota.rejects(version))?.count;
      const fits = rejectedBy === undefined;
      if (fits && entry.isSuperseded) continue;
      if (fits && version.isDiscarded) {
        entry.owner.onMissing();
      } else if (rejectedBy !== version.rejectedBy) {
        version.rejectedBy = rejectedBy;
        changed.add(entry);
      }
    }
    return changed;
  }

  /** Replaces versions in the retention quotas, and discards the contents of the versions that exceed one. */
  #updateRetention({ entries, retentions }: Account, removed: readonly Version[], added: readonly Version[]): void {
    const moved = retentions.flatMap((quota) => quota.replace(removed, added));
    for (const version of [...added, ...moved]) {
      if (version.isDiscarded || !retentions.some((quota) => quota.rejects(version))) continue;
      version.isDiscarded = true;
      const entry = must(entries.get(version.id), "a charged object");
      Object.assign(entry, this.#retained(unpack(entry), [version]));
    }
  }

  /** Returns what an entry keeps of `item`, which excludes the contents of the rejected `versions`. */
  #retained(item: ConvertedItem, versions: readonly Version[]): Pick<Entry, "item" | "packed"> {
    const outcome = this.#outcome(item, versions);
    // A message can quote a large field, or be a slice of one.
    const issues = (item.issues ?? []).map((issue) => ({
      ...issue,
      message: copyString(truncate(issue.message, 1000)),
    }));
    return { item: { ...outcome, value: undefined, issues }, packed: pack(item.kind, outcome.value) };
  }

  /** Returns `item` with a placeholder and an error for each of its rejected versions. */
  #outcome(item: ConvertedItem, versions: readonly Version[]): ConvertedItem {
    return versions.reduce((result, { rejectedBy: count, isPrevious, charge }): ConvertedItem => {
      if (count === undefined) return result;
      const value: RollbackResource = must(result.value, "a charged value");
      const next = withPlaceholder(item.kind, value, isPrevious);
      const subject = isPrevious ? "The previous version's" : "This object's";
      const use = formatUse(count, amountOf(charge[count]));
      const limit = formatUse(count, this.budget[count]);
      const cause = `${subject} ${use} do not fit in the budget of namespace ${namespaceOf(item)}, which is ${limit} for all its objects`;
      const issues = [overBudgetIssue(count, cause), ...(result.issues ?? [])];
      return {
        ...result,
        value: next,
        issues,
        ...(result.facts?.readyNodes && { facts: {} }),
      };
    }, item);
  }
}

/**
 * One count of one namespace.
 *
 * Invariant: `#queue` has the versions that use the count, in the order of admission. Between calls, `#admitted` is the
 * length of its longest prefix that fits, and `#used` is the use of that prefix.
 */
class BudgetQuota {
  readonly count: Count;
  /** The use of all versions, whether or not they fit. */
  readonly requested: Tally = new Tally();
  readonly #limit: number;
  readonly #queue: Version[] = [];
  readonly #used = new Tally();
  #admitted = 0;

  constructor(count: Count, limit: number) {
    this.count = count;
    this.#limit = limit;
  }

  /** Returns the requested total if `added` replaced `removed`. */
  totalWith(removed: readonly Version[], added: readonly Version[]): number {
    this.#request(removed, added);
    const { total } = this.requested;
    this.#request(added, removed);
    return total;
  }

  /** Replaces versions. Returns those that moved into or out of the admitted prefix as a result. */
  replace(removed: readonly Version[], added: readonly Version[]): Version[] {
    const queue = this.#queue;
    this.#request(removed, added);
    for (const version of removed) this.#dequeue(version);
    for (const version of added) this.#enqueue(version);
    // Grow the admitted prefix until it overflows, and then shrink it until it fits.
    const before = this.#admitted;
    while (this.#used.total <= this.#limit && this.#admitted < queue.length) this.#admit(queue[this.#admitted], 1);
    while (this.#used.total > this.#limit) this.#admit(queue[this.#admitted - 1], -1);
    return queue.slice(Math.min(before, this.#admitted), Math.max(before, this.#admitted));
  }

  rejects(version: Version): boolean {
    return (
      this.#admitted < this.#queue.length && this.#isQueued(version) && this.#positionOf(version) >= this.#admitted
    );
  }

  #request(removed: readonly Version[], added: readonly Version[]): void {
    for (const { charge } of added) this.requested.add(charge[this.count], 1);
    for (const { charge } of removed) this.requested.add(charge[this.count], -1);
  }

  #enqueue(version: Version): void {
    if (!this.#isQueued(version)) return;
    const position = this.#positionOf(version);
    this.#queue.splice(position, 0, version);
    if (position < this.#admitted) this.#admit(version, 1);
  }

  #dequeue(version: Version): void {
    if (!this.#isQueued(version)) return;
    const position = this.#positionOf(version);
    this.#queue.splice(position, 1);
    if (position < this.#admitted) this.#admit(version, -1);
  }

  /** Adds a version to the admitted prefix (1), or removes it (-1). */
  #admit(version: Version | undefined, sign: 1 | -1): void {
    this.#used.add(must(version, "a queued version").charge[this.count], sign);
    this.#admitted += sign;
  }

  #isQueued({ exceeds, charge }: Version): boolean {
    return exceeds === undefined && amountOf(charge[this.count]) > 0;
  }

  /** Returns the index of a version in the queue, or its insertion point if it is absent. */
  #positionOf({ isStaged, rank, share, id }: Version): number {
    let low = 0;
    let high = this.#queue.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = this.#queue[middle] as Version;
      const order =
        Number(other.isStaged) - Number(isStaged) ||
        other.rank[this.count] - rank[this.count] ||
        other.share - share ||
        compareStrings(other.id, id);
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** A sum of uses in which each ID counts once. */
class Tally {
  total = 0;
  readonly #references = new Map<string, number>();

  add(use: BudgetUse, sign: 1 | -1): void {
    if (typeof use === "number") {
      this.total += sign * use;
      return;
    }
    for (const id of use) addCount(this.#references, id, sign);
    this.total = this.#references.size;
  }
}

/** Replaces the previous or the current version of a resource with its placeholder, and keeps the other version. */
function withPlaceholder(
  kind: DatastoreKind,
  value: RollbackResource,
  isPrevious: boolean,
): RollbackResource | undefined {
  const { rollback } = value;
  if (isPrevious) {
    const previous = placeholderOf(kind, { ...value, spec: rollback?.previous })?.spec;
    return { ...value, rollback: { ...rollback, previous } } as RollbackResource;
  }
  const placeholder = placeholderOf(kind, value);
  return placeholder && { ...placeholder, ...(rollback && { rollback }) };
}

function perCount(valueOf: (count: Count, index: number) => number): Budget {
  return Object.fromEntries(COUNTS.map((count, index) => [count, valueOf(count, index)])) as Budget;
}

function amountOf(use: BudgetUse): number {
  return typeof use === "number" ? use : use.length;
}

function idOf({ kind, name }: ItemKey): string {
  return [name, kind].join(" ");
}

/** Serializes the parts of a value that conversion reads. The result is a string because a buffer can pin a larger one. */
function pack(listedAs: DatastoreKind, value: RollbackResource | undefined): string {
  const { apiVersion, kind, spec, rollback } = value ?? {};
  const { name, namespace, labels } = value?.metadata ?? {};
  const metadata = { name, namespace, ...(kind === "NetworkSet" && { labels }) };
  const kept = value && !isCharged(listedAs) ? value : { apiVersion, kind, metadata, spec, rollback };
  // The annotations of a converted Kubernetes policy are a Map.
  const json = JSON.stringify(kept, (_, part: unknown) => (part instanceof Map ? [...part] : part));
  if (json.length <= MAX_PLAIN_LENGTH) return json;
  // No JSON text starts with "z", so that prefix marks a compressed value.
  return `z${deflateRawSync(json, { level: 1 }).toString("latin1")}`;
}

function unpack({ item, packed }: Entry): ConvertedItem {
  const json = packed.startsWith("z") ? inflateRawSync(Buffer.from(packed.slice(1), "latin1")).toString() : packed;
  const revive = (name: string, part: unknown): unknown =>
    name === "annotations" && Array.isArray(part) ? new Map(part as [string, string][]) : part;
  // A reviver makes parsing several times slower.
  return {
    ...item,
    value: JSON.parse(json, json.includes('"annotations":[') ? revive : undefined) as RollbackResource,
  };
}
