import { addCount } from "@bulrush/base";

/** The account that is charged for the space that a flow takes. */
export interface Account {
  /** The namespace that opened the connections, or another name for a source that is not a pod. */
  readonly origin: string;
  /** The namespace of the local end. Empty for the host. */
  readonly namespace: string;
  /** Keeps apart the flows that can be many, such as those of a scan, so that they leave room for the others. */
  readonly category: string;
}

/**
 * Shares a capacity without evicting anything. An account may grow while its usage, its origin's and its namespace's
 * add up to less than the free space. One account thus gets at most a quarter of the capacity, and one origin or
 * namespace at most half. The target of a flood keeps room for its other peers.
 */
export class Quota {
  readonly #used = new Map<string, number>();
  #free: number;

  constructor(capacity: number) {
    this.#free = capacity;
  }

  /** Charges `weight` to the account and returns true, if there is room. */
  admit(account: Account, weight: number): boolean {
    const used = countersOf(account).reduce((sum, counter) => sum + (this.#used.get(counter) ?? 0), 0);
    if (used + weight > this.#free) return false;
    this.charge(account, weight);
    return true;
  }

  usedBy(account: Account): number {
    return this.#used.get(accountKey(account)) ?? 0;
  }

  /** Charges regardless of the limits. A negative weight releases space. */
  charge(account: Account, weight: number): void {
    this.#free -= weight;
    for (const counter of countersOf(account)) addCount(this.#used, counter, weight);
  }
}

function countersOf(account: Account): string[] {
  return [`from ${account.origin}`, `in ${account.namespace}`, accountKey(account)];
}

function accountKey({ origin, namespace, category }: Account): string {
  return `${origin} ${namespace} ${category}`;
}

/** Orders items so that origins take turns, as do the accounts of each origin. Keeps the order within an account. */
export function inFairOrder<T extends Account>(items: Iterable<T>): T[] {
  const origins = [...Map.groupBy(items, ({ origin }) => origin).values()];
  const accountsOf = (own: T[]): T[][] => [...Map.groupBy(own, accountKey).values()];
  return interleave(origins.map((own) => interleave(accountsOf(own))));
}

function interleave<T>(lists: readonly T[][]): T[] {
  const rounds: T[][] = [];
  for (const list of lists) for (const [round, item] of list.entries()) (rounds[round] ??= []).push(item);
  return rounds.flat();
}
