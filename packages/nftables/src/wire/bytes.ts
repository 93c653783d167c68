/** Encodes an unsigned integer as `length` big-endian bytes. */
export function bigEndian(value: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let rest = value;
  for (let i = length - 1; i >= 0; i--) {
    bytes[i] = rest & 255;
    rest = Math.floor(rest / 256);
  }
  return bytes;
}

/** Encodes an unsigned integer as `length` little-endian bytes, the host byte order on all supported platforms. */
export function littleEndian(value: number, length: number): Uint8Array {
  return bigEndian(value, length).reverse();
}

/** Returns a big-endian integer plus one, or `undefined` on overflow. */
export function successor(bytes: Uint8Array): Uint8Array | undefined {
  const last = bytes.findLastIndex((byte) => byte !== 255);
  return last < 0 ? undefined : bytes.map((byte, i) => (i < last ? byte : (byte + 1) & 255));
}

/** Returns a big-endian integer minus one. The input must not be zero. */
export function predecessor(bytes: Uint8Array): Uint8Array {
  const last = bytes.findLastIndex((byte) => byte !== 0);
  return bytes.map((byte, i) => (i < last ? byte : (byte - 1) & 255));
}

/** Encodes an interface name as 16 NUL-padded bytes. Returns `undefined` if it is empty or longer than 15 bytes. */
export function ifnameBytes(name: string): Uint8Array | undefined {
  const bytes = new Uint8Array(16);
  const text = Buffer.from(name, "utf8");
  if (text.length === 0 || text.length > 15) return undefined;
  bytes.set(text);
  return bytes;
}

/** Formats bytes as hexadecimal in memory order, such as "0x0a000001". */
export function hex(bytes: Uint8Array): string {
  return `0x${Buffer.from(bytes).toString("hex")}`;
}
