import { sameValue, type Update } from "@bulrush/model";
import { lifetimeOf, ProtoError } from "@bulrush/proto";
import { EMPTY_TRIE, type Entry, locate, replace, replacedBytes, type TrieNode } from "./trie.ts";

/** The result of {@link Snapshot.apply}. */
export interface Transition {
  readonly snapshot: Snapshot;
  /** The updates that changed something, with update types relative to the previous snapshot. */
  readonly deltas: readonly Entry[];
  /** Estimated bytes of memory that are used by the previous snapshot or the deltas, but not by the new snapshot. */
  readonly unsharedBytes: number;
}

/** An immutable set of KVs. Successive snapshots share everything that did not change. */
export class Snapshot {
  static readonly EMPTY: Snapshot = new Snapshot(EMPTY_TRIE);

  readonly root: TrieNode;

  private constructor(root: TrieNode) {
    this.root = root;
  }

  get size(): number {
    return this.root.size;
  }

  get(path: string): Entry | undefined {
    return locate(this.root, path).entry;
  }

  /**
   * Applies updates in order, skipping those that leave the value and its lifetime unchanged, whatever their revision or type. Values
   * are not copied, so the caller must not modify them later. Throws PROTO_TOO_BIG for a cyclic value.
   */
  apply(updates: readonly Update[], keepsLifetimes = false): Transition {
    const deltas: Entry[] = [];
    let root = this.root;
    let unsharedBytes = 0;
    for (const update of updates) {
      const { key, path, value, revision } = update;
      const position = locate(root, path);
      const lifetime = keepsLifetimes ? lifetimeOf(update) : undefined;
      const previous = position.entry?.source;
      const isSameValue = sameValue(position.entry?.value, value);
      if (isSameValue && (value === undefined || sameValue(previous && lifetimeOf(previous), lifetime))) continue;
      const updateType = value === undefined ? "deleted" : position.entry === undefined ? "new" : "updated";
      const bytes = OBJECT_BYTES + heapBytes(path) + heapBytes(revision) + heapBytes(value);
      const delta: Entry = { key, path, value, revision, updateType, bytes, source: lifetime && update, isSameValue };
      const entry = value === undefined ? undefined : delta;
      root = replace(position, entry);
      unsharedBytes += replacedBytes(position, entry) + (entry === undefined ? bytes : 0);
      deltas.push(delta);
    }
    return { snapshot: new Snapshot(root), deltas, unsharedBytes };
  }
}

// Approximate heap sizes of JavaScript values in V8 on a 64-bit platform.
const STRING_BYTES = 20;
const OBJECT_BYTES = 56;
const FIELD_BYTES = 8;
const MAP_BYTES = 200;
const MAP_ENTRY_BYTES = 32;
/** Recursion limit that detects cyclic values. It exceeds the nesting depth that the protocol allows. */
const MAX_DEPTH = 64;

/**
 * Estimates the heap size of a value, assuming that it shares nothing with other values. The encoded value is smaller,
 * or at most three times as large if its text is not ASCII.
 */
function heapBytes(value: unknown, depth = 0): number {
  if (typeof value === "string") return STRING_BYTES + value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (depth > MAX_DEPTH) throw new ProtoError("PROTO_TOO_BIG", "The KV's value is cyclic or nested too deeply");
  let bytes = value instanceof Map ? MAP_BYTES : OBJECT_BYTES;
  if (Array.isArray(value)) {
    for (const item of value) bytes += FIELD_BYTES + heapBytes(item, depth + 1);
  } else if (value instanceof Map) {
    for (const key of value.keys()) bytes += MAP_ENTRY_BYTES + heapBytes(key, depth + 1);
    for (const item of value.values()) bytes += heapBytes(item, depth + 1);
  } else {
    for (const name in value)
      bytes += FIELD_BYTES + name.length + heapBytes((value as Record<string, unknown>)[name], depth + 1);
  }
  return bytes;
}
