/**
 * Shares a fixed number of slots between peers. One peer may use every slot, as a load test or a NAT gateway does, but
 * the peer with the most slots is the first to lose one. Both ways of adding return the item that is left without a
 * slot, which the caller must close.
 *
 * Invariant: a peer with n > 0 items is in `#peersByCount[n]` only, and `#highestCount` is the largest such n.
 */
export class FairPool<Item> {
  readonly #capacity: number;
  readonly #peerOf = new Map<Item, string>();
  /** Each peer's items, oldest first. */
  readonly #itemsOf = new Map<string, Set<Item>>();
  readonly #peersByCount = new Map<number, Set<string>>();
  #highestCount = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#peerOf.size;
  }

  countOf(peer: string): number {
    return this.#itemsOf.get(peer)?.size ?? 0;
  }

  /**
   * Adds a short-lived item, or moves it to `peer`. A full pool evicts the oldest item of its largest peer, so idle
   * connections cannot lock out even a client at the same address.
   */
  add(peer: string, item: Item): Item | undefined {
    this.delete(item);
    const items = this.#itemsOf.get(peer) ?? new Set();
    this.#itemsOf.set(peer, items.add(item));
    this.#peerOf.set(item, peer);
    this.#recount(peer, items.size - 1, items.size);
    if (this.size <= this.#capacity) return undefined;
    const [largest = peer] = this.#peersByCount.get(this.#highestCount) ?? [];
    const [oldest = item] = this.#itemsOf.get(largest) ?? [];
    this.delete(oldest);
    return oldest;
  }

  /**
   * Adds a long-lived item. A full pool evicts only if that makes the shares more even, so peers never evict each other
   * in turn. Otherwise it refuses `item` and returns it.
   */
  offer(peer: string, item: Item): Item | undefined {
    return this.size < this.#capacity || this.countOf(peer) + 1 < this.#highestCount ? this.add(peer, item) : item;
  }

  /** Frees the item's slot. Returns false if it has none. */
  delete(item: Item): boolean {
    const peer = this.#peerOf.get(item);
    if (peer === undefined) return false;
    this.#peerOf.delete(item);
    const count = removeMember(this.#itemsOf, peer, item);
    this.#recount(peer, count + 1, count);
    return true;
  }

  #recount(peer: string, before: number, after: number): void {
    removeMember(this.#peersByCount, before, peer);
    if (after > 0) this.#peersByCount.set(after, (this.#peersByCount.get(after) ?? new Set<string>()).add(peer));
    if (after > this.#highestCount || !this.#peersByCount.has(this.#highestCount)) this.#highestCount = after;
  }
}

/** Removes a member, and its set if that is then empty. Returns the number of members left. */
function removeMember<K, V>(sets: Map<K, Set<V>>, key: K, member: V): number {
  const set = sets.get(key);
  set?.delete(member);
  if (set?.size === 0) sets.delete(key);
  return set?.size ?? 0;
}
