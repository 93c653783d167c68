/**
 * Assembles a node's snapshot from the lists of its topics. Most of them are also in other nodes' scopes, so each is
 * encoded once. The bytes are released with their list or KV.
 *
 * - A long list or a large KV has its own compressed frames, which the nodes share.
 * - Each node needs another selection of the short lists. The bytes of their KVs are copied together, and then
 *   compressed. A frame for each list would save that step, but can make the snapshot seven times as large.
 */
import { memoizeByIdentity } from "@bulrush/base";
import type { StreamPart } from "@bulrush/calc";
import { type KV, type PackedKV, packKV } from "@bulrush/proto";
import { joinSnapshotFrames } from "../cache/frames.ts";
import { isSmallKV, toBatches } from "./batches.ts";
import { hasSnapshotFrames, snapshotFramesOf } from "./scope-frames.ts";

/** A longer list compresses well enough alone. */
const MAX_JOINED_KVS = 16;
/** The joined KVs are compressed whenever they reach this size. */
const JOINED_BYTES = 384 * 1024;

/** The frames of some KVs of a snapshot. */
export interface SnapshotSection {
  readonly frames: readonly Buffer[];
  readonly kvCount: number;
  /** True if the frames existed before. */
  readonly isReused: boolean;
}

/**
 * The number of the last snapshot that included a KV. Each KV has one mark, which all lists with that KV share, so a
 * snapshot finds its repeated KVs without a set. With thousands of nodes, a set would cost more than the rest of the
 * assembly. Snapshots that interleave overwrite each other's marks, so they can repeat a KV, but never omit one.
 */
interface Mark {
  snapshot: number;
}

const packedKVOf = memoizeByIdentity(packKV);
const markOf = memoizeByIdentity<KV, Mark>(() => ({ snapshot: 0 }));
/** A list must not change once it has been sent. */
const marksOf = memoizeByIdentity((list: readonly KV[]): readonly Mark[] => list.map((kv) => markOf(kv)));
let lastSnapshot = 0;

/**
 * Returns the sections of a snapshot. Each takes a bounded time, so the caller can pause between them. The order of
 * `parts` is not kept, because a client acts only on a whole snapshot.
 */
export function* assembleSnapshot(parts: readonly StreamPart[]): Generator<SnapshotSection, undefined> {
  lastSnapshot++;
  const snapshot = lastSnapshot;
  let joined: PackedKV[] = [];
  let joinedBytes = 0;
  for (const part of parts) {
    const list = "path" in part ? [part] : part;
    const newKVs = include(list, snapshot);
    // Hundreds of selectors can match the same peers. Only a list that is half new is worth the KVs that it repeats.
    if (list.length > MAX_JOINED_KVS && 2 * newKVs.length >= list.length) {
      yield* sharedSections(list);
      continue;
    }
    for (const kv of newKVs) {
      if (!isSmallKV(kv)) {
        yield* sharedSections(kv);
        continue;
      }
      const packed = packedKVOf(kv);
      joined.push(packed);
      joinedBytes += packed.length;
    }
    if (joinedBytes < JOINED_BYTES) continue;
    yield joinedSection(joined);
    joined = [];
    joinedBytes = 0;
  }
  if (joined.length > 0) yield joinedSection(joined);
}

/** Marks a list's KVs as included in a snapshot, and returns those that were not yet. */
function include(list: readonly KV[], snapshot: number): KV[] {
  const marks = marksOf(list);
  const newKVs = list.filter((_, index) => marks[index]?.snapshot !== snapshot);
  for (const mark of marks) mark.snapshot = snapshot;
  return newKVs;
}

function* sharedSections(part: StreamPart): Generator<SnapshotSection, undefined> {
  for (const batch of toBatches([part])) {
    const isReused = hasSnapshotFrames(batch);
    yield { frames: snapshotFramesOf(batch), kvCount: batch.length, isReused };
  }
}

function joinedSection(kvs: readonly PackedKV[]): SnapshotSection {
  return { frames: joinSnapshotFrames(kvs), kvCount: kvs.length, isReused: false };
}
