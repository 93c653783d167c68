import { getOrInsert, pushAll } from "@bulrush/base";
import type { StreamPart } from "@bulrush/calc";
import type { KV } from "@bulrush/proto";

/** Estimated heap size of the KVs that are encoded together. */
const BATCH_BYTES = 1.5 * 1024 * 1024;
/** A larger KV, such as a blocklist, is encoded alone, so that streams share it whatever else they carry. */
const LARGE_KV_BYTES = 64 * 1024;
/** The assumed heap size of a KV that is not from the cache, such as a peer group. */
const DERIVED_KV_BYTES = 2048;
const HEAP_BYTES_PER_FRAME_BYTE = 16;

/** KVs that are encoded together. */
export type Batch = readonly KV[];

const sharedBatches = new WeakMap<StreamPart, readonly Batch[]>();

/** Cuts a stream into batches. A shared list or a large KV gives the same batch objects on every call. */
export function toBatches(parts: readonly StreamPart[]): Batch[] {
  const batches: Batch[] = [];
  let openBatch: KV[] = [];
  let roomBytes = 0;
  for (const part of parts) {
    if (!isKV(part) || !isSmallKV(part)) {
      pushAll(batches, sharedBatchesOf(part));
      // The next KV starts a new batch, which keeps the stream in order.
      roomBytes = 0;
      continue;
    }
    if (roomBytes < bytesOf(part)) {
      openBatch = [];
      batches.push(openBatch);
      roomBytes = BATCH_BYTES;
    }
    openBatch.push(part);
    roomBytes -= bytesOf(part);
  }
  return batches;
}

function sharedBatchesOf(part: StreamPart): readonly Batch[] {
  return getOrInsert(sharedBatches, part, () => (isKV(part) ? [[part]] : toBatches(part)));
}

/** Returns false for a KV that has its own batch. */
export function isSmallKV(kv: KV): boolean {
  return bytesOf(kv) <= LARGE_KV_BYTES;
}

function isKV(part: StreamPart): part is KV {
  return "path" in part;
}

/** Returns the total number of KVs in some batches. */
export function countKVs(batches: readonly Batch[]): number {
  return batches.reduce((sum, { length }) => sum + length, 0);
}

/** Estimates the encoded size of a batch. */
export function estimateFrameBytes(batch: Batch): number {
  return Math.ceil(batch.reduce((sum, kv) => sum + bytesOf(kv), 0) / HEAP_BYTES_PER_FRAME_BYTE);
}

function bytesOf(kv: KV & { readonly bytes?: number }): number {
  return kv.bytes ?? DERIVED_KV_BYTES;
}
