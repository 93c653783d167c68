import { Readable } from "node:stream";
import type { SyncStatus } from "@bulrush/model";
import { encodeMessage, type KV } from "@bulrush/proto";
import { encodeSnapshotFrames } from "../cache/frames.ts";

/** The contents of a cache at one sequence number. */
export interface SnapshotView {
  readonly epoch: string;
  readonly sequence: number;
  readonly status: SyncStatus;
  readonly kvs: readonly KV[];
}

/** Number of KVs per frame, typically about 100 KB. */
const KVS_PER_FRAME = 256;
const LENGTH_BYTES = 4;

/**
 * Streams a snapshot as uncompressed sync protocol frames, for HTTP clients such as the console.
 *
 * ```
 *   body  = { length (uint32, big endian) | frame }
 *   frame = snapshot ..., snapshot-end, status
 * ```
 * Frames are encoded on demand, so a slow reader applies backpressure and retains only the snapshot's KVs.
 */
export function snapshotBody(view: SnapshotView): Readable {
  return Readable.from(framesOf(view), { objectMode: false });
}

async function* framesOf({ sequence, status, kvs }: SnapshotView): AsyncGenerator<Buffer> {
  for (let i = 0; i < kvs.length; i += KVS_PER_FRAME) {
    const frames = encodeSnapshotFrames(kvs.slice(i, i + KVS_PER_FRAME), encodeMessage);
    for (const frame of frames) yield withLength(frame);
    await new Promise((resolve) => setImmediate(resolve));
  }
  yield withLength(encodeMessage({ type: "snapshot-end", sequence, count: kvs.length }));
  yield withLength(encodeMessage({ type: "status", sequence, status }));
}

function withLength(frame: Buffer): Buffer {
  const out = Buffer.allocUnsafe(LENGTH_BYTES + frame.length);
  out.writeUInt32BE(frame.length);
  frame.copy(out, LENGTH_BYTES);
  return out;
}
