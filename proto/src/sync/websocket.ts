/** The first byte of a WebSocket header: the FIN bit and the binary opcode (RFC 6455 section 5.2). */
const FIN_BINARY = 0x82;

/** Returns the header size of an unmasked, unfragmented message of `length` bytes (RFC 6455 section 5.2). */
export function websocketHeaderBytes(length: number): 2 | 4 | 10 {
  return length < 126 ? 2 : length < 65_536 ? 4 : 10;
}

/** Writes the WebSocket header for a `length`-byte message at the start of `target`. */
export function writeWebsocketHeader(target: Buffer, length: number): void {
  target[0] = FIN_BINARY;
  if (length < 126) target[1] = length;
  else if (length < 65_536) {
    target[1] = 126;
    target.writeUInt16BE(length, 2);
  } else {
    target[1] = 127;
    target.writeBigUInt64BE(BigInt(length), 2);
  }
}
