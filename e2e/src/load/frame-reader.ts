/** WebSocket opcodes (RFC 6455 section 5.2). */
export const OPCODE_BINARY = 2;
export const OPCODE_PING = 9;

/** Upper bound on the size of a sync protocol frame. */
const MAX_FRAME_BYTES = 17 * 1024 * 1024;

/**
 * Splits a server's byte stream into WebSocket frames, which must be unmasked and unfragmented (RFC 6455 section 5.2).
 */
export class FrameReader {
  #chunks: Buffer[] = [];
  #size = 0;
  /** Number of buffered bytes required before parsing can continue. */
  #neededBytes = 2;

  /** Buffers `chunk` and calls `onFrame` for each complete frame. Throws RangeError for an oversized frame. */
  push(chunk: Buffer, onFrame: (opcode: number, payload: Buffer) => void): void {
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    if (this.#size < this.#neededBytes) return;
    let bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    for (;;) {
      this.#neededBytes = neededBytes(bytes);
      if (bytes.length < this.#neededBytes) break;
      const header = headerBytes(bytes[1] as number);
      const payload = bytes.subarray(header, this.#neededBytes);
      const opcode = (bytes[0] as number) & 15;
      bytes = bytes.subarray(this.#neededBytes);
      onFrame(opcode, payload);
    }
    this.#chunks = bytes.length === 0 ? [] : [bytes];
    this.#size = bytes.length;
  }
}

function headerBytes(secondByte: number): number {
  const lengthCode = secondByte & 127;
  return lengthCode < 126 ? 2 : lengthCode === 126 ? 4 : 10;
}

/** Returns the size of the next frame, or the size of its header if the header is still incomplete. */
function neededBytes(bytes: Buffer): number {
  if (bytes.length < 2) return 2;
  const lengthCode = (bytes[1] as number) & 127;
  const header = headerBytes(lengthCode);
  if (bytes.length < header) return header;
  const length =
    lengthCode < 126 ? lengthCode : lengthCode === 126 ? bytes.readUInt16BE(2) : Number(bytes.readBigUInt64BE(2));
  if (length > MAX_FRAME_BYTES) throw new RangeError(`WebSocket frame of ${length} bytes exceeds the size limit`);
  return header + length;
}

/**
 * Builds a client WebSocket frame (RFC 6455 section 5.2) for a payload under 64 KiB. An all-zero mask avoids the XOR.
 */
export function maskedFrame(payload: Uint8Array, opcode: number = OPCODE_BINARY): Buffer {
  const size = payload.length < 126 ? [0x80 | payload.length] : [0x80 | 126, payload.length >> 8, payload.length & 255];
  return Buffer.concat([Buffer.from([0x80 | opcode, ...size, 0, 0, 0, 0]), payload]);
}
