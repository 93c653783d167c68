import {
  frameMessage,
  frameSnapshot,
  type KV,
  lifetimeOf,
  type PackedKV,
  ProtoError,
  type ServerMessage,
} from "@bulrush/proto";
import type { Entry } from "./trie.ts";

/** Encodes a message into a buffer that the caller owns. Throws a ProtoError if clients could not decode it. */
export type FrameEncoder = (message: ServerMessage) => Buffer;

/** Size above which a frame with several KVs is split. A frame with a single KV may reach the protocol's size limit. */
export const MAX_FRAME_BYTES: number = 1024 * 1024;

const BULK = { compressFromBytes: 4096 };
const CHURN = { compressFromBytes: 32_768 };

/**
 * Encodes a frame that clients share. The deltas of pod churn stay uncompressed, because each compression leaves
 * buffers that only a major collection frees.
 */
export function encodeSharedFrame(message: ServerMessage, isBulk: boolean = message.type !== "delta"): Buffer {
  return frameMessage(message, isBulk ? BULK : CHURN);
}

/** Returns an entry as the full stream has it. */
export function withLifetime(entry: Entry): KV {
  const lifetime = entry.source && lifetimeOf(entry.source);
  return lifetime === undefined ? entry : { ...entry, lifetime };
}

/** Encodes KVs as snapshot messages. */
export function encodeSnapshotFrames(kvs: readonly KV[], encodeFrame: FrameEncoder): Buffer[] {
  const created = kvs.map(
    ({ path, value, revision, lifetime }): KV => ({
      path,
      value,
      revision,
      updateType: "new",
      ...(lifetime && { lifetime }),
    }),
  );
  return encodeInFrames(created, (part) => encodeFrame({ type: "snapshot", kvs: part }));
}

/** Joins encoded KVs into snapshot messages for one client. */
export function joinSnapshotFrames(kvs: readonly PackedKV[]): Buffer[] {
  return encodeInFrames(kvs, (part) => frameSnapshot(part, { ...BULK, isSentOnce: true }));
}

/** Encodes KVs, splitting them until each frame is within the limits. Throws a ProtoError if a single KV is not. */
export function encodeInFrames<T>(
  kvs: readonly T[],
  encode: (part: readonly T[], isLast: boolean) => Buffer,
  isLast = true,
): Buffer[] {
  try {
    const frame = encode(kvs, isLast);
    if (frame.length <= MAX_FRAME_BYTES || kvs.length <= 1) return [frame];
  } catch (error) {
    if (!(error instanceof ProtoError) || kvs.length <= 1) throw error;
  }
  const middle = kvs.length >> 1;
  return [...encodeInFrames(kvs.slice(0, middle), encode, false), ...encodeInFrames(kvs.slice(middle), encode, isLast)];
}
