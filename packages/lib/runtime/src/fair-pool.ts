import { addMember, removeMember } from "@bulrush/base";

/**
 * Shares a fixed number of connection slots between peers. One peer may use every slot, as a load test or a NAT gateway
 * does, but the peer with the most slots is the first to lose one. `add` and `offer` return the item that is left
 * without a slot, which the caller must close.
 *
 * Invariant: a peer with n > 0 items is in `#peersByCount[n]` only, and `#highestCount` is the largest such n.
 */
export class FairPool<Item> {
  /** Lowering the capacity evicts nothing. The pool then only stops growing. */
  capacity: number;
  readonly #isExpendable: ((item: Item) => boolean) | undefined;
  readonly #peerOf = new Map<Item, string>();
  /** The pool entries, such as connections, that each remote peer holds, oldest first. */
  readonly #itemsOf = new Map<string, Set<Item>>();
  readonly #peersByCount = new Map<number, Set<string>>();
  #highestCount = 0;

  /** @param isExpendable Selects the items that a peer loses before its other items, whatever their age. */
  constructor(capacity: number, isExpendable?: (item: Item) => boolean) {
    this.#isExpendable = isExpendable;
    this.capacity = capacity;
  }

  get size(): number {
    return this.#peerOf.size;
  }

  countOf(peer: string): number {
    return this.#itemsOf.get(peer)?.size ?? 0;
  }

  /**
   * Gives a slot to a short-lived item, such as an HTTP connection, or moves the item to `peer`. A full pool evicts and
   * returns the oldest item of the peer with the most slots. Idle connections therefore cannot lock out a new client,
   * even one with the same address.
   */
  add(peer: string, item: Item): Item | undefined {
    this.delete(item);
    const count = addMember(this.#itemsOf, peer, item);
    this.#peerOf.set(item, peer);
    this.#recount(peer, count - 1, count);
    if (this.size <= this.capacity) return undefined;
    const [largest = peer] = this.#peersByCount.get(this.#highestCount) ?? [];
    const candidates = this.#itemsOf.get(largest) ?? new Set<Item>();
    const [oldest = item] = candidates;
    const evicted = (this.#isExpendable && candidates.values().find(this.#isExpendable)) ?? oldest;
    this.delete(evicted);
    return evicted;
  }

  /**
   * Adds a peer's long-lived item, such as a connection. A full pool makes room only if another peer holds at least two
   * more items than `peer`. This keeps two peers from repeatedly evicting each other's items. Otherwise, an item
   * that is not expendable replaces an expendable one of the same peer.
   *
   * @returns The evicted item, `item` itself if it was refused, or undefined if the pool had room.
   */
  offer(peer: string, item: Item): Item | undefined {
    if (this.size < this.capacity || this.countOf(peer) + 1 < this.#highestCount) return this.add(peer, item);
    const items = this.#itemsOf.get(peer);
    if (items === undefined || this.#isExpendable === undefined || this.#isExpendable(item)) return item;
    const replaced = items.values().find(this.#isExpendable);
    if (replaced === undefined) return item;
    items.add(item);
    items.delete(replaced);
    this.#peerOf.set(item, peer);
    this.#peerOf.delete(replaced);
    return replaced;
  }

  /** Frees the pool slot that `item` holds. Returns false if the item is not in the pool. */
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
    if (after > 0) addMember(this.#peersByCount, after, peer);
    if (after > this.#highestCount || !this.#peersByCount.has(this.#highestCount)) this.#highestCount = after;
  }
}
