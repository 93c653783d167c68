import { deflateRawSync, inflateRawSync } from "node:zlib";
import { compareStrings } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import type { Charge, ConvertedItem } from "../item/item.ts";
import { FREE_COST, overBudgetIssue } from "./budgets.ts";
import { placeholderOf } from "./placeholder.ts";

/** Limits the compressed values kept per namespace. An item rejected beyond it stays rejected until it is set again. */
const MAX_RETAINED_BYTES = 16 * 1024 * 1024;

interface Entry {
  readonly id: string;
  readonly charge: Charge;
  /** The item without its value. */
  readonly item: ConvertedItem;
  /** The compressed value, or undefined if it was discarded. */
  packed: string | undefined;
  /** The decision that the caller last received. */
  isAdmitted: boolean;
}

/**
 * Invariant: `entries` is sorted by charge and ID. Between calls, its first `admitted` entries are the longest prefix
 * that fits the budget, and `used` is their total charge.
 */
interface Account {
  readonly entries: Entry[];
  admitted: number;
  used: number;
  retainedBytes: number;
}

const NO_CHANGES: ReadonlyMap<string, ConvertedItem> = new Map();

/**
 * Applies the namespace budget to the items of one kind. The cheapest items are admitted first, so the outcome does not
 * depend on arrival order, and a large object cannot displace a smaller one. Items without a charge use no memory.
 */
export class NamespaceLedger {
  readonly #entries = new Map<string, Entry>();
  readonly #accounts = new Map<string, Account>();

  /**
   * Sets an item, or deletes it if `item` is undefined. Returns the versions to put into effect, by ID: a placeholder
   * for each newly rejected item, which can include this one, and the original of each readmitted item.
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
    // A string, because the buffer that zlib returns can keep a much larger allocation alive.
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

/** Moves the end of the admitted prefix to fit `limit`, and returns the entries that entered or left it. */
function rebalance(account: Account, limit: number): Entry[] {
  const { entries, admitted: before } = account;
  const amountAt = (index: number): number => entries[index]?.charge.amount ?? Infinity;
  while (account.used > limit) account.used -= amountAt(--account.admitted);
  while (account.used + amountAt(account.admitted) <= limit) account.used += amountAt(account.admitted++);
  return entries.slice(Math.min(before, account.admitted), Math.max(before, account.admitted));
}

/** Returns the index at which an entry is, or would be inserted. */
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
