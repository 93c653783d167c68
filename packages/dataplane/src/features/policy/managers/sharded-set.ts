import { hashSuffix } from "@bulrush/base";
import type { KeyField } from "@bulrush/nftables";
import type { DesiredSet } from "../../../kernel/nftables/desired-set.ts";
import type { DesiredTable } from "../../../kernel/nftables/desired-table.ts";

/** The size above which a set is split. It is joined again at half of this size, so that it does not flap. */
const MAX_UNSHARDED_ELEMENTS = 65_536;
/** Each shard adds a lookup to every rule that uses the set. */
const SHARD_BITS = 4;

/**
 * A set of elements that is stored in one nftables set or, if it is large, spread by hash over 16 of them.
 *
 * The kernel rescans a set from its start for every datagram of a dump, so reading a million elements back from one set
 * takes most of a minute. It also scans an interval set on every update. Shards divide both costs by 16. A change of
 * layout uses new names, so rules switch from the old sets to the filled new ones atomically.
 */
export class ShardedSet {
  readonly #table: DesiredTable;
  readonly #name: string;
  readonly #key: readonly KeyField[];
  readonly #interval: boolean;
  readonly #canShard: boolean;
  #shards: readonly DesiredSet[] = [];

  /** `canShard` must be false if rules refer to the set by `name` instead of {@link names}. */
  constructor(table: DesiredTable, name: string, key: readonly KeyField[], interval: boolean, canShard: boolean) {
    this.#table = table;
    this.#name = name;
    this.#key = key;
    this.#interval = interval;
    this.#canShard = canShard;
    this.#moveTo([name]);
  }

  /** The names of the nftables sets. They can change in {@link add} and {@link commit}. */
  get names(): string[] {
    return this.#shards.map(({ name }) => name);
  }

  get size(): number {
    return this.#shards.reduce((sum, { size }) => sum + size, 0);
  }

  *elements(): Generator<string> {
    for (const shard of this.#shards) yield* shard.elements;
  }

  /** Returns the nftables set that holds, or would hold, an element. */
  shardOf(element: string): DesiredSet {
    const hash = this.#shards.length === 1 ? 0 : Math.imul(hashSuffix(0, element, element.length), 0x9e3779b1);
    return this.#shards[hash >>> (32 - SHARD_BITS)] as DesiredSet;
  }

  has(element: string): boolean {
    return this.shardOf(element).has(element);
  }

  /** Adds elements. If they make the set large, it is split first, so that they need not be moved. */
  add(elements: readonly string[]): void {
    const room = this.#canShard && this.#shards.length === 1 ? MAX_UNSHARDED_ELEMENTS - this.size : Infinity;
    if (elements.length > room && elements.filter((element) => !this.has(element)).length > room)
      this.#moveTo(Array.from({ length: 1 << SHARD_BITS }, (_, i) => `${this.#name}-${i}`));
    for (const element of elements) this.shardOf(element).add(element);
  }

  delete(element: string): void {
    this.shardOf(element).delete(element);
  }

  /** Includes the changes in the table's next transaction. Call it after each batch of changes. */
  commit({ canJoin }: { readonly canJoin: boolean }): void {
    if (canJoin && this.#shards.length > 1 && this.size <= MAX_UNSHARDED_ELEMENTS / 2) this.#moveTo([this.#name]);
    for (const { name } of this.#shards) this.#table.markSetDirty(name);
  }

  /** Removes the nftables sets from the table. The object cannot be used afterward. */
  remove(): void {
    for (const { name } of this.#shards) this.#table.removeSet(name);
  }

  #moveTo(names: readonly string[]): void {
    const elements = [...this.elements()];
    this.remove();
    this.#shards = names.map((name) => this.#table.set(name, this.#key, this.#interval));
    for (const element of elements) this.shardOf(element).add(element);
  }
}
