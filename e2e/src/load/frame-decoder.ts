import { decodeServerMessage, type ServerMessage } from "@bulrush/proto";

/** Number of decoded frames to cache. */
const CACHE_SIZE = 16;
/** Minimum size of a cached frame. Smaller frames, such as pings, differ per client and are cheap to decode. */
const MIN_CACHED_BYTES = 64;

/**
 * Decodes server messages with a cache shared by all clients in the process. Typha sends identical frames to every
 * client, and comparing bytes is much cheaper than decoding them again.
 */
export class FrameDecoder {
  readonly #recent: { readonly frame: Buffer; readonly message: ServerMessage }[] = [];
  #next = 0;

  decode(frame: Buffer): ServerMessage {
    if (frame.length < MIN_CACHED_BYTES) return decodeServerMessage(frame);
    const cached = this.#recent.find((entry) => entry.frame.equals(frame));
    if (cached !== undefined) return cached.message;
    const message = decodeServerMessage(frame);
    // Copy the frame, because it is a view into the socket's read buffer.
    this.#recent[this.#next] = { frame: Buffer.from(frame), message };
    this.#next = (this.#next + 1) % CACHE_SIZE;
    return message;
  }
}

/** Returns the message type number of an uncompressed frame, or undefined. See "Frame format" in docs/design/protocol.md. */
export function peekMessageType(frame: Buffer): number | undefined {
  return frame[0] === 0 && ((frame[1] ?? 0) & 0xf0) === 0x90 ? frame[2] : undefined;
}
