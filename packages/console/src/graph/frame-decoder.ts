import { decodeServerMessage, type ServerMessage } from "@bulrush/proto";

const LENGTH_BYTES = 4;
/** A sanity limit on the length prefix, above the largest frame that a server can send. */
const MAX_FRAME_BYTES = 32 * 1024 * 1024;

/** Decodes a byte stream of frames, each prefixed with a 4-byte big-endian length, across any chunk boundaries. */
export class FrameDecoder {
  #buffered: Uint8Array = new Uint8Array(0);

  /** Returns the messages that `chunk` completes, in order. Throws for an oversized or malformed frame. */
  push(chunk: Uint8Array): readonly ServerMessage[] {
    const bytes = concat(this.#buffered, chunk);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const messages: ServerMessage[] = [];
    let offset = 0;
    while (bytes.length - offset >= LENGTH_BYTES) {
      const length = view.getUint32(offset);
      if (length > MAX_FRAME_BYTES) throw new Error(`A snapshot frame is too large: ${length} bytes`);
      const end = offset + LENGTH_BYTES + length;
      if (end > bytes.length) break;
      messages.push(decodeServerMessage(bytes.subarray(offset + LENGTH_BYTES, end)));
      offset = end;
    }
    this.#buffered = bytes.subarray(offset);
    return messages;
  }

  /** Ends the stream. Throws if the last frame is incomplete. */
  end(): void {
    if (this.#buffered.length > 0) throw new Error("The snapshot ends in the middle of a frame");
  }
}

function concat(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0) return b;
  const out = new Uint8Array(a.length + b.length);
  out.set(a);
  out.set(b, a.length);
  return out;
}
