import { type Cidr, formatCidr, maxPrefixLength, parseCidr } from "./cidr.ts";

/**
 * A CIDR as one integer that sorts by family, address and prefix length: a marker bit for IPv6, the address, and 8 bits
 * of length. The CIDRs inside it are exactly the keys from it to {@link lastKeyOf}. A trie would need six times as much
 * memory, which matters for a blocklist of a million entries.
 */
type Key = bigint;

const IPV6_MARKER = 1n << 136n;
const MAX_CHUNK_KEYS = 512;

/**
 * A set of CIDRs of both IP families that tracks which of them are visible, meaning not inside a broader member. The
 * visible members never overlap, as nftables requires of intervals. Arguments are canonical addresses or CIDRs; a
 * malformed one throws.
 */
export class OverlapCover {
  readonly #visible = new SortedKeys();
  readonly #hidden = new SortedKeys();

  constructor(members: Iterable<string> = []) {
    for (const member of members) this.add(member, () => {});
  }

  /**
   * Adds a CIDR that is not a member yet. Returns false if a broader member contains it. Otherwise calls `hide` for each
   * member that is no longer visible, and returns true.
   */
  add(member: string, hide: (member: string) => void): boolean {
    const key = keyOf(member);
    const isVisible = !this.#reaches(key, key);
    for (const inner of isVisible ? this.#visible.between(key, lastKeyOf(key)) : []) {
      this.#visible.delete(inner);
      this.#hidden.add(inner);
      hide(textOf(inner));
    }
    (isVisible ? this.#visible : this.#hidden).add(key);
    return isVisible;
  }

  /** Removes a member, and calls `show` for each member that becomes visible. Returns false if it was hidden. */
  remove(member: string, show: (member: string) => void): boolean {
    const key = keyOf(member);
    if (this.#hidden.delete(key)) return false;
    this.#visible.delete(key);
    let coveredUpTo = key;
    for (const inner of this.#hidden.between(key, lastKeyOf(key))) {
      if (inner <= coveredUpTo) continue;
      coveredUpTo = lastKeyOf(inner);
      this.#hidden.delete(inner);
      this.#visible.add(inner);
      show(textOf(inner));
    }
    return true;
  }

  isVisible(member: string): boolean {
    const key = keyOf(member);
    return this.#hidden.atMost(key) !== key;
  }

  /** Returns true if the CIDR shares an address with a member. */
  overlaps(cidr: string): boolean {
    const key = keyOf(cidr);
    return this.#reaches(key, lastKeyOf(key));
  }

  #reaches(first: Key, last: Key): boolean {
    const previous = this.#visible.atMost(last);
    return previous !== undefined && lastKeyOf(previous) >= first;
  }
}

/** A sorted set of keys. Invariant: the chunks are in order and none is empty. */
class SortedKeys {
  readonly #chunks: Key[][] = [];

  add(key: Key): void {
    const index = this.#chunkIndex(key);
    const chunk = (this.#chunks[index] ??= []);
    chunk.splice(countAtMost(chunk, key), 0, key);
    if (chunk.length > MAX_CHUNK_KEYS) this.#chunks.splice(index + 1, 0, chunk.splice(MAX_CHUNK_KEYS / 2));
  }

  delete(key: Key): boolean {
    const index = this.#chunkIndex(key);
    const chunk = this.#chunks[index] ?? [];
    const position = countAtMost(chunk, key) - 1;
    if (chunk[position] !== key) return false;
    chunk.splice(position, 1);
    if (chunk.length === 0) this.#chunks.splice(index, 1);
    return true;
  }

  /** Returns the largest key that is not above `key`. */
  atMost(key: Key): Key | undefined {
    const chunk = this.#chunks[this.#chunkIndex(key)] ?? [];
    return chunk[countAtMost(chunk, key) - 1];
  }

  /** Returns the keys above `after` and up to `last`, in order. */
  between(after: Key, last: Key): Key[] {
    if (last === after) return [];
    return this.#chunks
      .slice(this.#chunkIndex(after), this.#chunkIndex(last) + 1)
      .flatMap((chunk) => chunk.slice(countAtMost(chunk, after), countAtMost(chunk, last)));
  }

  #chunkIndex(key: Key): number {
    return Math.max(0, countAtMost(this.#chunks, key) - 1);
  }
}

/** Counts the sorted keys, or the chunks by their first key, that are not above `key`. */
function countAtMost(items: readonly (Key | readonly Key[])[], key: Key): number {
  let low = 0;
  for (let high = items.length; low < high; ) {
    const middle = (low + high) >>> 1;
    const item = items[middle] ?? key;
    if ((typeof item === "bigint" ? item : (item[0] ?? key)) <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function keyOf(text: string): Key {
  const cidr = parseCidr(text);
  if (cidr === undefined) throw new Error(`${text} is not a valid CIDR`);
  const address = cidr.words.reduce((high, word) => (high << 32n) | BigInt(word), cidr.family === 4 ? 0n : 1n);
  return (address << 8n) | BigInt(cidr.prefixLength);
}

function lastKeyOf(key: Key): Key {
  const hostBits = maxPrefixLength(key < IPV6_MARKER ? 4 : 6) - Number(key & 255n);
  return hostBits === 0 ? key : key | ((256n << BigInt(hostBits)) - 1n);
}

function textOf(key: Key): string {
  const family: Cidr["family"] = key < IPV6_MARKER ? 4 : 6;
  const words = (family === 4 ? [8n] : [104n, 72n, 40n, 8n]).map((shift) => Number(BigInt.asUintN(32, key >> shift)));
  return formatCidr({ family, words, prefixLength: Number(key & 255n) });
}
