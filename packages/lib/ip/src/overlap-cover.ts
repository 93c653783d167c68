import { maxPrefixLength, parseCidr } from "./cidr.ts";

/**
 * A CIDR as one integer that sorts by family, address and prefix length: a marker bit for IPv6, the address, and 8 bits
 * of length. The CIDRs inside it are exactly the keys from it to {@link lastKeyOf}. A trie would need five times as much
 * memory, which matters for a blocklist of a million entries.
 */
type Key = bigint;

const IPV6_MARKER = 1n << 136n;
/** A chunk with more keys is split in half. */
const MAX_CHUNK_KEYS = 512;

/**
 * A set of CIDRs of both IP families that tracks which of them are visible, meaning not inside a broader member. The
 * visible members never overlap, as nftables requires of intervals. Arguments are addresses or CIDRs without host
 * bits; a malformed one throws.
 */
export class OverlapCover {
  readonly #visible = new SortedMembers();
  readonly #hidden = new SortedMembers();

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
    for (const [inner, text] of isVisible ? this.#visible.inside(key) : []) {
      this.#visible.delete(inner);
      this.#hidden.add(inner, text);
      hide(text);
    }
    (isVisible ? this.#visible : this.#hidden).add(key, member);
    return isVisible;
  }

  /** Removes a member, and calls `show` for each member that becomes visible. Returns false if it was hidden. */
  remove(member: string, show: (member: string) => void): boolean {
    const key = keyOf(member);
    if (this.#hidden.delete(key)) return false;
    this.#visible.delete(key);
    let coveredUpTo = key;
    for (const [inner, text] of this.#hidden.inside(key)) {
      if (inner <= coveredUpTo) continue;
      coveredUpTo = lastKeyOf(inner);
      this.#hidden.delete(inner);
      this.#visible.add(inner, text);
      show(text);
    }
    return true;
  }

  /** Returns the members that are inside a broader one. */
  hiddenMembers(): Set<string> {
    return new Set(this.#hidden.texts());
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

/** Sorted keys, and the text of each. */
interface Chunk {
  readonly keys: Key[];
  readonly texts: string[];
}

/** CIDRs sorted by key. Invariant: `#starts` has the first key of each chunk, but 0 for the first chunk. */
class SortedMembers {
  readonly #starts: Key[] = [0n];
  readonly #chunks: Chunk[] = [{ keys: [], texts: [] }];

  add(key: Key, text: string): void {
    const { index, keys, texts, count } = this.#locate(key);
    keys.splice(count, 0, key);
    texts.splice(count, 0, text);
    if (keys.length <= MAX_CHUNK_KEYS) return;
    const half = MAX_CHUNK_KEYS / 2;
    this.#starts.splice(index + 1, 0, keys[half] as Key);
    this.#chunks.splice(index + 1, 0, { keys: keys.splice(half), texts: texts.splice(half) });
  }

  delete(key: Key): boolean {
    const { index, keys, texts, count } = this.#locate(key);
    if (keys[count - 1] !== key) return false;
    keys.splice(count - 1, 1);
    texts.splice(count - 1, 1);
    if (index > 0 && keys.length > 0) this.#starts[index] = keys[0] as Key;
    else if (index > 0) for (const list of [this.#starts, this.#chunks]) list.splice(index, 1);
    return true;
  }

  texts(): string[] {
    return this.#chunks.flatMap(({ texts }) => texts);
  }

  /** Returns the largest key that is not above `key`. */
  atMost(key: Key): Key | undefined {
    const { keys, count } = this.#locate(key);
    return keys[count - 1];
  }

  /** Returns the members that are strictly inside a CIDR, in order. */
  inside(outer: Key): [Key, string][] {
    const last = lastKeyOf(outer);
    const members: [Key, string][] = [];
    if (last === outer) return members;
    for (let { index, count } = this.#locate(outer); (this.#starts[index] ?? last + 1n) <= last; index++, count = 0) {
      const { keys, texts } = this.#chunks[index] as Chunk;
      for (let i = count; i < keys.length && (keys[i] as Key) <= last; i++)
        members.push([keys[i] as Key, texts[i] as string]);
    }
    return members;
  }

  /** Returns the chunk that a key belongs in, and the number of its keys that are not above that key. */
  #locate(key: Key): Chunk & { readonly index: number; readonly count: number } {
    const index = countAtMost(this.#starts, key) - 1;
    const { keys, texts } = this.#chunks[index] as Chunk;
    return { index, keys, texts, count: countAtMost(keys, key) };
  }
}

function countAtMost(keys: readonly Key[], key: Key): number {
  let low = 0;
  for (let high = keys.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as Key) <= key) low = middle + 1;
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
