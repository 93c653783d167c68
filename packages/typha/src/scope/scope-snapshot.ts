/**
 * Assembles a node's snapshot from the lists of its topics. Most of them are also in other nodes' scopes, so each list
 * is encoded once, and keeps its bytes until it changes or no node needs it.
 *
 * - A long list or a large KV has its own compressed frames, which the nodes share.
 * - Each node needs another selection of the short lists. Their bytes are copied together, and then compressed. A frame
 *   for each of them would save that step, but can make the snapshot seven times as large.
 */
import { memoizeByIdentity } from "@bulrush/base";
import type { StreamPart } from "@bulrush/calc";
import { type PackedKV, packKV } from "@bulrush/proto";
import { joinSnapshotFrames } from "../cache/frames.ts";
import { type Batch, isSmallKV, toBatches } from "./batches.ts";
import { hasSnapshotFrames, snapshotFramesOf } from "./scope-frames.ts";

/** A longer list compresses well enough alone. */
const MAX_JOINED_KVS = 16;
/** The joined KVs are compressed whenever they reach this size. */
const JOINED_BYTES = 384 * 1024;

/** The frames of some KVs of a snapshot. */
interface SnapshotSection {
  readonly frames: readonly Buffer[];
  readonly kvCount: number;
  /** True if the frames existed before. */
  readonly isReused: boolean;
}

/** A list, divided into the batches that have their own frames and the KVs that are joined with others. */
interface DividedList {
  readonly batches: readonly Batch[];
  readonly packedKVs: readonly PackedKV[];
}

const divide = memoizeByIdentity((list: Batch): DividedList => {
  if (list.length > MAX_JOINED_KVS) return { batches: toBatches([list]), packedKVs: [] };
  const largeKVs = list.filter((kv) => !isSmallKV(kv));
  return { batches: toBatches(largeKVs), packedKVs: list.filter(isSmallKV).map(packKV) };
});

/**
 * Returns the sections of a snapshot. Each takes a bounded time, so the caller can pause between them. The order of
 * `parts` is not kept, because a client acts only on a whole snapshot.
 */
export function* assembleSnapshot(parts: readonly StreamPart[]): Generator<SnapshotSection, undefined> {
  // Topics overlap, for example in the profiles of their peers.
  const included = new Set<Batch | PackedKV>();
  let joined: PackedKV[] = [];
  let joinedBytes = 0;
  for (const part of parts) {
    const { batches, packedKVs } = divide("path" in part ? [part] : part);
    for (const batch of batches) {
      if (included.has(batch)) continue;
      included.add(batch);
      yield sharedSection(batch);
    }
    for (const kv of packedKVs) {
      if (included.has(kv)) continue;
      included.add(kv);
      joined.push(kv);
      joinedBytes += kv.length;
    }
    if (joinedBytes < JOINED_BYTES) continue;
    yield joinedSection(joined);
    joined = [];
    joinedBytes = 0;
  }
  if (joined.length > 0) yield joinedSection(joined);
}

function sharedSection(batch: Batch): SnapshotSection {
  const isReused = hasSnapshotFrames(batch);
  return { frames: snapshotFramesOf(batch), kvCount: batch.length, isReused };
}

function joinedSection(kvs: readonly PackedKV[]): SnapshotSection {
  return { frames: joinSnapshotFrames(kvs), kvCount: kvs.length, isReused: false };
}
