import type { Address, Family } from "./address.ts";
import { type Cidr, cidrOf, containsCidr, isMasked, maskCidr } from "./cidr.ts";

interface Node<V> {
  readonly cidr: Cidr;
  value: V | undefined;
  present: boolean;
  zero: Node<V> | undefined;
  one: Node<V> | undefined;
}

function bitAt(words: readonly number[], index: number): number {
  return ((words[index >>> 5] ?? 0) >>> (31 - (index & 31))) & 1;
}

function commonPrefixLength(a: Cidr, b: Cidr): number {
  const limit = Math.min(a.prefixLength, b.prefixLength);
  for (let i = 0; i < a.words.length; i++) {
    const difference = ((a.words[i] ?? 0) ^ (b.words[i] ?? 0)) >>> 0;
    if (difference !== 0) return Math.min(limit, i * 32 + Math.clz32(difference));
  }
  return limit;
}

/**
 * A path-compressed binary trie that maps CIDRs of both IP families to values. Host bits in keys are ignored.
 * Invariant: a node's CIDR contains the CIDRs of its children, and a node without a value has two children.
 */
export class CidrTrie<V> {
  readonly #roots: Record<Family, Node<V> | undefined> = { 4: undefined, 6: undefined };
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds or replaces the value for a CIDR. */
  set(key: Cidr, value: V): void {
    this.#roots[key.family] = this.#insert(this.#roots[key.family], isMasked(key) ? key : maskCidr(key), value);
  }

  #insert(node: Node<V> | undefined, cidr: Cidr, value: V): Node<V> {
    if (node === undefined) {
      this.#size++;
      return { cidr, value, present: true, zero: undefined, one: undefined };
    }
    const common = commonPrefixLength(node.cidr, cidr);
    if (common === node.cidr.prefixLength && common === cidr.prefixLength) {
      if (!node.present) this.#size++;
      node.value = value;
      node.present = true;
      return node;
    }
    if (common === node.cidr.prefixLength) {
      if (bitAt(cidr.words, common) === 0) node.zero = this.#insert(node.zero, cidr, value);
      else node.one = this.#insert(node.one, cidr, value);
      return node;
    }
    const isParent = common === cidr.prefixLength;
    const parent: Node<V> = {
      cidr: isParent ? cidr : maskCidr({ ...cidr, prefixLength: common }),
      value: isParent ? value : undefined,
      present: isParent,
      zero: undefined,
      one: undefined,
    };
    if (isParent) this.#size++;
    if (bitAt(node.cidr.words, common) === 0) parent.zero = node;
    else parent.one = node;
    if (!isParent) {
      const leaf = this.#insert(undefined, cidr, value);
      if (bitAt(cidr.words, common) === 0) parent.zero = leaf;
      else parent.one = leaf;
    }
    return parent;
  }

  /** Removes a CIDR and returns whether it was present. */
  delete(key: Cidr): boolean {
    const before = this.#size;
    this.#roots[key.family] = this.#remove(this.#roots[key.family], maskCidr(key));
    return this.#size < before;
  }

  #remove(node: Node<V> | undefined, cidr: Cidr): Node<V> | undefined {
    if (node === undefined || !containsCidr(node.cidr, cidr)) return node;
    if (node.cidr.prefixLength === cidr.prefixLength) {
      if (!node.present) return node;
      this.#size--;
      node.present = false;
      node.value = undefined;
    } else if (bitAt(cidr.words, node.cidr.prefixLength) === 0) node.zero = this.#remove(node.zero, cidr);
    else node.one = this.#remove(node.one, cidr);
    if (node.present || (node.zero !== undefined && node.one !== undefined)) return node;
    return node.zero ?? node.one;
  }

  /** Returns the value for exactly this CIDR, or undefined if it is absent. */
  get(cidr: Cidr): V | undefined {
    let node = this.#roots[cidr.family];
    while (node !== undefined && containsCidr(node.cidr, cidr)) {
      if (node.cidr.prefixLength === cidr.prefixLength) return node.value;
      node = bitAt(cidr.words, node.cidr.prefixLength) === 0 ? node.zero : node.one;
    }
    return undefined;
  }

  /** Yields the entries whose CIDR contains or equals `cidr`, shortest prefix first. */
  *ancestors(cidr: Cidr): Generator<readonly [Cidr, V]> {
    let node = this.#roots[cidr.family];
    while (node !== undefined && containsCidr(node.cidr, cidr)) {
      if (node.present) yield [node.cidr, node.value as V];
      if (node.cidr.prefixLength === cidr.prefixLength) return;
      node = bitAt(cidr.words, node.cidr.prefixLength) === 0 ? node.zero : node.one;
    }
  }

  /** Returns the longest-prefix match for an address, or undefined if no CIDR contains it. */
  lookup(address: Address): readonly [Cidr, V] | undefined {
    let best: readonly [Cidr, V] | undefined;
    for (const entry of this.ancestors(cidrOf(address))) best = entry;
    return best;
  }

  /** Yields the entries whose CIDR is within or equal to `cidr`, sorted by address and then by prefix length. */
  *descendants(cidr: Cidr): Generator<readonly [Cidr, V]> {
    let node = this.#roots[cidr.family];
    while (node !== undefined && !containsCidr(cidr, node.cidr)) {
      if (!containsCidr(node.cidr, cidr)) return;
      node = bitAt(cidr.words, node.cidr.prefixLength) === 0 ? node.zero : node.one;
    }
    yield* walk(node);
  }

  /** Yields all entries, those of IPv4 first. */
  *entries(): Generator<readonly [Cidr, V]> {
    yield* walk(this.#roots[4]);
    yield* walk(this.#roots[6]);
  }
}

function* walk<V>(root: Node<V> | undefined): Generator<readonly [Cidr, V]> {
  const stack: Node<V>[] = [];
  for (let node = root; node !== undefined; node = node.zero ?? stack.pop()) {
    if (node.present) yield [node.cidr, node.value as V];
    if (node.one !== undefined) stack.push(node.one);
  }
}
