import { frameMessage, type KV, ProtoError, type ServerMessage } from "@bulrush/proto";

/** Encodes a message into a buffer that the caller owns. Throws a ProtoError if clients could not decode it. */
export type FrameEncoder = (message: ServerMessage) => Buffer;

/** Size above which a frame with several KVs is split. A frame with a single KV may reach the protocol's size limit. */
export const MAX_FRAME_BYTES: number = 1024 * 1024;

/**
 * Creates the encoder for frames that clients share. Compression has a fixed cost of about 50 µs per frame, so small
 * frames are compressed only when many clients receive them. Deltas are not compressed while no client is
 * connected, as during the initial sync.
 */
export function createFrameEncoder(clientCount: () => number): FrameEncoder {
  return (message) => {
    const clients = clientCount();
    if (clients === 0 && message.type === "delta") return frameMessage(message);
    return frameMessage(message, { compressFromBytes: clients >= 100 ? 400 : 4096 });
  };
}

/** Encodes KVs as snapshot messages, splitting them until each frame is within the limits. */
export function encodeSnapshotFrames(kvs: readonly KV[], encodeFrame: FrameEncoder): Buffer[] {
  try {
    const created = kvs.map(({ path, value, revision }): KV => ({ path, value, revision, updateType: "new" }));
    const frame = encodeFrame({ type: "snapshot", kvs: created });
    if (frame.length <= MAX_FRAME_BYTES || kvs.length <= 1) return [frame];
  } catch (error) {
    if (!(error instanceof ProtoError) || kvs.length <= 1) throw error;
  }
  const middle = kvs.length >> 1;
  return [kvs.slice(0, middle), kvs.slice(middle)].flatMap((half) => encodeSnapshotFrames(half, encodeFrame));
}
