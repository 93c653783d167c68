import type { Address, Family } from "./address.ts";
import { type Cidr, cidrOf, containsCidr, isMasked, maskCidr } from "./cidr.ts";

interface Node<V> {
  readonly cidr: Cidr;
  value: V | undefined;
  present: boolean;
  zero: Node<V> | undefined;
  one: Node<V> | undefined;
}

/** Returns one bit of an address in 32-bit words. Index 0 is the most significant bit. */
function bitAt(words: readonly number[], index: number): number {
  const word = words[index >>> 5] ?? 0;
  const shift = 31 - (index & 31);
  return (word >>> shift) & 1;
}

/** Returns the child on the path from `node` to a longer prefix. */
function childToward<V>(node: Node<V>, cidr: Cidr): Node<V> | undefined {
  return bitAt(cidr.words, node.cidr.prefixLength) === 0 ? node.zero : node.one;
}

function commonPrefixLength(a: Cidr, b: Cidr): number {
  const limit = Math.min(a.prefixLength, b.prefixLength);
  for (let i = 0; i < a.words.length; i++) {
    const difference = ((a.words[i] ?? 0) ^ (b.words[i] ?? 0)) >>> 0;
    if (difference !== 0) return Math.min(limit, i * 32 + Math.clz32(difference));
  }
  return limit;
}

/** Returns a node without a value whose only child, if any, is `child`. */
function nodeAbove<V>(child: Node<V> | undefined, cidr: Cidr): Node<V> {
  const isOne = child !== undefined && bitAt(child.cidr.words, cidr.prefixLength) === 1;
  return { cidr, value: undefined, present: false, zero: isOne ? undefined : child, one: isOne ? child : undefined };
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
    const cidr = isMasked(key) ? key : maskCidr(key);
    this.#roots[key.family] = this.#insert(this.#roots[key.family], cidr, value);
  }

  /** Inserts into the subtree at `node`, and returns the subtree's new top. */
  #insert(node: Node<V> | undefined, cidr: Cidr, value: V): Node<V> {
    const common = node === undefined ? cidr.prefixLength : commonPrefixLength(node.cidr, cidr);
    const isExact = common === cidr.prefixLength;
    // The top of the subtree must contain both the old top and the new CIDR.
    let top = node;
    if (top === undefined || top.cidr.prefixLength !== common) {
      const commonPrefix = isExact ? cidr : maskCidr({ ...cidr, prefixLength: common });
      top = nodeAbove(node, commonPrefix);
    }
    if (isExact) {
      if (!top.present) this.#size++;
      top.value = value;
      top.present = true;
    } else if (bitAt(cidr.words, common) === 0) top.zero = this.#insert(top.zero, cidr, value);
    else top.one = this.#insert(top.one, cidr, value);
    return top;
  }

  /** Removes a CIDR and returns whether it was present. */
  delete(key: Cidr): boolean {
    const before = this.#size;
    this.#roots[key.family] = this.#remove(this.#roots[key.family], maskCidr(key));
    return this.#size < before;
  }

  /** Removes from the subtree at `node`, and returns the subtree's new top. */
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
      node = childToward(node, cidr);
    }
    return undefined;
  }

  /** Returns the entries whose CIDR contains or equals `cidr`, shortest prefix first. */
  ancestors(cidr: Cidr): (readonly [Cidr, V])[] {
    const entries: (readonly [Cidr, V])[] = [];
    let node = this.#roots[cidr.family];
    while (node !== undefined && containsCidr(node.cidr, cidr)) {
      if (node.present) entries.push([node.cidr, node.value as V]);
      if (node.cidr.prefixLength === cidr.prefixLength) break;
      node = childToward(node, cidr);
    }
    return entries;
  }

  /** Returns the longest-prefix match for an address, or undefined if no CIDR contains it. */
  lookup(address: Address): readonly [Cidr, V] | undefined {
    return this.ancestors(cidrOf(address)).at(-1);
  }

  /** Yields the entries whose CIDR is within or equal to `cidr`, sorted by address and then by prefix length. */
  *descendants(cidr: Cidr): Generator<readonly [Cidr, V]> {
    let node = this.#roots[cidr.family];
    while (node !== undefined && !containsCidr(cidr, node.cidr)) {
      if (!containsCidr(node.cidr, cidr)) return;
      node = childToward(node, cidr);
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
