import { decodeServerMessage, type ServerMessage } from "@bulrush/proto";

const LENGTH_BYTES = 4;
/** A sanity limit on the length prefix, above the largest frame that a server can send. */
const MAX_FRAME_BYTES = 32 * 1024 * 1024;

/**
 * Decodes a stream of frames, each prefixed with a 4-byte big-endian length.
 *
 * @throws For an oversized, malformed or incomplete frame.
 */
export async function* decodeFrames(stream: ReadableStream<Uint8Array>): AsyncGenerator<ServerMessage> {
  // Safari cannot iterate over a stream.
  const reader = stream.getReader();
  let bytes: Uint8Array = new Uint8Array(0);
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const rest = bytes;
    bytes = new Uint8Array(rest.length + chunk.value.length);
    bytes.set(rest);
    bytes.set(chunk.value, rest.length);
    while (bytes.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
      if (end > MAX_FRAME_BYTES) throw new Error(`A snapshot frame is too large: ${end} bytes`);
      if (end > bytes.length) break;
      yield decodeServerMessage(bytes.subarray(LENGTH_BYTES, end));
      bytes = bytes.subarray(end);
    }
  }
  if (bytes.length > 0) throw new Error("The snapshot ends in the middle of a frame");
}
