/**
 * A persistent binary trie of KVs, indexed by the bits of the path's hash. An update copies the nodes from the root to
 * one leaf and shares all others with the previous version.
 *
 * A subtree is unchanged as long as it is the same object, which lets the encoder cache frames per node. A B-tree or a
 * library's persistent map would need a second index for that.
 */
import type { Key, Update } from "@bulrush/model";
import type { KV } from "@bulrush/proto";

/** The one record of a key that the cache, the scopes and the frames share. */
export interface Entry extends KV {
  readonly key: Key;
  /** Estimated heap size of this KV. */
  readonly bytes: number;
  /**
   * The update that has the KV's `lifetime`, if there is one. Address ownership keeps the same object, so this costs no
   * copy. An entry has no `lifetime` itself, so that a scoped stream can encode it as it is.
   */
  readonly source?: Update | undefined;
  /** True if the update that wrote this entry changed only the lifetime. */
  readonly isSameValue?: boolean;
}

interface Totals {
  /** The number of entries in the subtree. */
  readonly size: number;
  /** Estimated heap size of all entries in the subtree. */
  readonly bytes: number;
}

interface Branch extends Totals {
  readonly left: TrieNode;
  readonly right: TrieNode;
}

interface Leaf extends Totals {
  readonly entries: readonly Entry[];
  /** The path hash of each entry, so that a lookup does not compare long paths with common prefixes. */
  readonly hashes: readonly number[];
}

/** A node of the hash trie that stores Typha's cache. Invariant: every leaf is at depth {@link DEPTH}. */
export type TrieNode = Branch | Leaf;

/** Depth of the trie. It gives 4,096 leaves, so an update copies about 50 entries in the largest clusters. */
const DEPTH = 12;
/** Mask for the highest bit of a key path's hash. Hashes have 30 bits, so V8 stores them without boxing. */
const TOP_BIT = 1 << 29;
const NODE_BYTES = 56;
const POINTER_BYTES = 8;

/** The empty subtree of each height. All empty subtrees are these, so that deleted keys leave no nodes behind. */
const EMPTY_NODES: TrieNode[] = [{ size: 0, bytes: 0, entries: [], hashes: [] }];
for (const child of EMPTY_NODES)
  if (EMPTY_NODES.length <= DEPTH) EMPTY_NODES.push({ size: 0, bytes: 0, left: child, right: child });

export const EMPTY_TRIE: TrieNode = EMPTY_NODES[DEPTH] as TrieNode;

/** The position of a path in one version of the trie. */
export interface Position {
  readonly root: TrieNode;
  readonly hash: number;
  readonly leaf: Leaf;
  /** The index of the entry in its trie leaf node, or the index at which to add it. */
  readonly index: number;
  /** The entry at the path, or undefined if the path does not exist. */
  readonly entry: Entry | undefined;
}

/** Returns a 30-bit hash: FNV-1a, then the MurmurHash3 finalizer, which mixes the last characters into the high bits. */
export function hashPath(path: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < path.length; i++) hash = Math.imul(hash ^ path.charCodeAt(i), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 2;
}

/** Returns the position at which `path` is stored in the trie, or would be inserted. */
export function locate(root: TrieNode, path: string): Position {
  const hash = hashPath(path);
  let node = root;
  for (let bit = TOP_BIT; "left" in node; bit >>= 1) node = (hash & bit) === 0 ? node.left : node.right;
  const { entries, hashes } = node;
  let index = 0;
  while (index < hashes.length && (hashes[index] !== hash || entries[index]?.path !== path)) index++;
  return { root, hash, leaf: node, index, entry: entries[index] };
}

/** Returns a new trie root that has `entry` at the given position. If `entry` is undefined, the path is deleted. */
export function replace({ root, hash, leaf, index, entry: previous }: Position, entry: Entry | undefined): TrieNode {
  let { entries, hashes } = leaf;
  if (entry === undefined) {
    entries = entries.toSpliced(index, 1);
    hashes = hashes.toSpliced(index, 1);
  } else {
    entries = entries.toSpliced(index, 1, entry);
    if (previous === undefined) hashes = hashes.toSpliced(index, 0, hash);
  }
  const addedBytes = (entry?.bytes ?? 0) - (previous?.bytes ?? 0);
  const copy = (node: TrieNode, bit: number, height: number): TrieNode => {
    const size = node.size + entries.length - leaf.size;
    if (size === 0) return EMPTY_NODES[height] as TrieNode;
    const bytes = node.bytes + addedBytes;
    if ("entries" in node) return { size, bytes, entries, hashes };
    return (hash & bit) === 0
      ? { size, bytes, left: copy(node.left, bit >> 1, height - 1), right: node.right }
      : { size, bytes, left: node.left, right: copy(node.right, bit >> 1, height - 1) };
  };
  return copy(root, TOP_BIT, DEPTH);
}

/** Estimates the memory that only the previous version of the trie references after {@link replace}. */
export function replacedBytes({ leaf, entry: previous }: Position, entry: Entry | undefined): number {
  const copiedArrays = previous !== undefined && entry !== undefined ? 1 : 2;
  return (DEPTH + 1) * NODE_BYTES + copiedArrays * (NODE_BYTES + leaf.size * POINTER_BYTES) + (previous?.bytes ?? 0);
}

/** Appends all entries of a subtree to `out`, in hash order. */
export function entriesOf(node: TrieNode, out: Entry[] = []): Entry[] {
  if (node.size === 0) return out;
  if ("left" in node) return entriesOf(node.right, entriesOf(node.left, out));
  for (const entry of node.entries) out.push(entry);
  return out;
}

/** A trie node and its position, numbered as in a binary heap: the root is 1, and n has the children 2n and 2n + 1. */
interface Subtree {
  readonly id: number;
  readonly node: TrieNode;
}

/** Splits a subtree until every part satisfies `isDone` or is a leaf. Appends the parts to `out`, in hash order. */
export function split(subtree: Subtree, isDone: (part: Subtree) => boolean, out: Subtree[] = []): Subtree[] {
  const { id, node } = subtree;
  if ("entries" in node || isDone(subtree)) {
    out.push(subtree);
  } else {
    split({ id: 2 * id, node: node.left }, isDone, out);
    split({ id: 2 * id + 1, node: node.right }, isDone, out);
  }
  return out;
}
