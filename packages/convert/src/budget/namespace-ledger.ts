import { deflateRawSync, inflateRawSync } from "node:zlib";
import { compareStrings } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import type { Charge, ConvertedItem } from "../item/item.ts";
import { FREE_COST, overBudgetIssue } from "./budgets.ts";
import { placeholderOf } from "./placeholder.ts";

/**
 * Memory limit per namespace for the compressed copies from which over-budget objects are restored when the budget has
 * room again. An object whose copy does not fit stays rejected until its next update.
 */
const MAX_RETAINED_BYTES = 16 * 1024 * 1024;

interface Entry {
  readonly id: string;
  readonly charge: Charge;
  /** The converted resource without its `value` field, which is stored compressed in `packed`. */
  readonly item: ConvertedItem;
  /** The item's converted value in compressed form, or undefined if the value was discarded. */
  packed: string | undefined;
  /** Whether the resource fits in its namespace's cost budget, as last reported to the caller. */
  isAdmitted: boolean;
}

/**
 * Tracks which resources of one namespace fit in its cost budget.
 *
 * Invariant: `entries` is sorted by charge and ID. Outside an update, `admitted` is the largest number of leading
 * entries that fit in the budget, and `used` is their total cost.
 */
interface Account {
  readonly entries: Entry[];
  admitted: number;
  used: number;
  retainedBytes: number;
}

const NO_CHANGES: ReadonlyMap<string, ConvertedItem> = new Map();

/**
 * Enforces each namespace's cost budget for the objects of one kind. The cheapest objects are admitted first, so the
 * outcome does not depend on arrival order, and a large object cannot displace a smaller one. Objects too cheap to
 * count against the budget are not tracked.
 */
export class NamespaceLedger {
  readonly #entries = new Map<string, Entry>();
  readonly #accounts = new Map<string, Account>();

  /**
   * Updates a resource's charge against its namespace's budget, or removes the charge if `item` is undefined. Returns
   * the replacements to apply, by ID: a placeholder for each resource that is newly over budget (possibly `item`
   * itself), and the original of each resource that fits again.
   */
  update(id: string, item: ConvertedItem | undefined): ReadonlyMap<string, ConvertedItem> {
    const old = this.#entries.get(id);
    const charge = item?.charge ?? old?.charge;
    if (charge === undefined) return NO_CHANGES;
    const account = this.#accounts.get(charge.namespace) ?? { entries: [], admitted: 0, used: 0, retainedBytes: 0 };
    if (old) this.#remove(account, old);
    const added = item?.charge && item.value ? [this.#add(account, id, item, charge)] : [];
    if (account.entries.length === 0) this.#accounts.delete(charge.namespace);
    else this.#accounts.set(charge.namespace, account);

    const changes = new Map<string, ConvertedItem>();
    for (const entry of [...added, ...rebalance(account, charge.limit)]) {
      const isAdmitted = positionOf(account, entry) < account.admitted;
      if (isAdmitted === entry.isAdmitted || entry.packed === undefined) continue;
      entry.isAdmitted = isAdmitted;
      const value = (entry.id === id ? item?.value : undefined) ?? unpack(entry.packed);
      if (!isAdmitted && account.retainedBytes > MAX_RETAINED_BYTES) {
        account.retainedBytes -= entry.packed.length;
        entry.packed = undefined;
      }
      changes.set(entry.id, isAdmitted ? { ...entry.item, value } : rejected(entry, value));
    }
    return changes;
  }

  #add(account: Account, id: string, item: ConvertedItem, charge: Charge): Entry {
    // Store the compressed value as a string, because the buffer that zlib returns can keep a much larger allocation
    // alive.
    const packed = deflateRawSync(JSON.stringify(item.value), { level: 1 }).toString("latin1");
    const entry = { id, charge, item: { ...item, value: undefined }, packed, isAdmitted: true };
    const position = positionOf(account, entry);
    this.#entries.set(id, entry);
    account.entries.splice(position, 0, entry);
    account.retainedBytes += packed.length;
    if (position < account.admitted) {
      account.admitted++;
      account.used += charge.amount;
    }
    return entry;
  }

  #remove(account: Account, entry: Entry): void {
    const position = positionOf(account, entry);
    this.#entries.delete(entry.id);
    account.entries.splice(position, 1);
    account.retainedBytes -= entry.packed?.length ?? 0;
    if (position < account.admitted) {
      account.admitted--;
      account.used -= entry.charge.amount;
    }
  }
}

/**
 * Admits as many of a namespace's resources, in sorted order, as fit in the cost budget `limit`. Returns the resources
 * that are newly admitted or newly rejected.
 */
function rebalance(account: Account, limit: number): Entry[] {
  const { entries, admitted: before } = account;
  const amountAt = (index: number): number => entries[index]?.charge.amount ?? Infinity;
  while (account.used > limit) account.used -= amountAt(--account.admitted);
  while (account.used + amountAt(account.admitted) <= limit) account.used += amountAt(account.admitted++);
  return entries.slice(Math.min(before, account.admitted), Math.max(before, account.admitted));
}

/** Returns the index of an entry in the list sorted by cost and ID, or its insertion point if it is absent. */
function positionOf({ entries }: Account, { id, charge }: Entry): number {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = entries[middle] as Entry;
    if ((other.charge.amount - charge.amount || compareStrings(other.id, id)) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function unpack(packed: string): Resource {
  return JSON.parse(inflateRawSync(Buffer.from(packed, "latin1")).toString()) as Resource;
}

function rejected({ item, charge, packed }: Entry, value: Resource): ConvertedItem {
  const issue = overBudgetIssue("namespace", charge.amount + FREE_COST, charge.limit);
  const advice = packed === undefined ? "; update this object after making room" : "";
  const issues = [{ ...issue, message: issue.message + advice }, ...(item.issues ?? [])];
  return { ...item, value: placeholderOf(item.kind, value, "namespace"), issues };
}
