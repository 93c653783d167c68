import { Readable } from "node:stream";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Update } from "@bulrush/model";
import { encodeMessage, ProtoError } from "@bulrush/proto";
import type { ClusterStore } from "../cluster-state.ts";

/** Number of KVs per frame, typically about 100 KB. */
const KVS_PER_FRAME = 256;
const LENGTH_BYTES = 4;

/**
 * Streams the cluster's state as uncompressed sync protocol frames, for the console's graph.
 *
 * ```
 *   body  = { length (uint32, big endian) | frame }
 *   frame = snapshot ..., snapshot-end, status
 * ```
 * Frames are encoded on demand, so a slow reader applies backpressure and retains only a list of the KVs.
 */
export function snapshotBody(state: ClusterStore): { keys: number; body: Readable } {
  const { sequence, status } = state;
  const updates = [...state.values()];
  async function* frames(): AsyncGenerator<Buffer> {
    for (let i = 0; i < updates.length; i += KVS_PER_FRAME) {
      yield* snapshotFrames(updates.slice(i, i + KVS_PER_FRAME));
      await yieldToEventLoop();
    }
    yield withLength(encodeMessage({ type: "snapshot-end", sequence, count: updates.length }));
    yield withLength(encodeMessage({ type: "status", sequence, status }));
  }
  return { keys: updates.length, body: Readable.from(frames(), { objectMode: false }) };
}

function snapshotFrames(updates: readonly Update[]): Buffer[] {
  try {
    const kvs = updates.map(({ path, value, revision }) => ({ path, value, revision, updateType: "new" as const }));
    return [withLength(encodeMessage({ type: "snapshot", kvs }))];
  } catch (error) {
    if (!(error instanceof ProtoError) || updates.length === 1) throw error;
    return updates.flatMap((update) => snapshotFrames([update]));
  }
}

function withLength(frame: Buffer): Buffer {
  const out = Buffer.allocUnsafe(LENGTH_BYTES + frame.length);
  out.writeUInt32BE(frame.length);
  frame.copy(out, LENGTH_BYTES);
  return out;
}
