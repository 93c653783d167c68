/** Bytes 6 and 8 of a UUID contain its version and variant (RFC 9562) and must be preserved. */
const PRESERVED_BYTES: ReadonlySet<number> = new Set([6, 8]);

function reverseBits(byte: number): number {
  let out = 0;
  for (let bit = 0; bit < 8; bit++) out |= ((byte >> bit) & 1) << (7 - bit);
  return out;
}

/**
 * Translates between the UID of a v3 resource and the UID of its backing CRD object, so that the two differ. Reverses
 * the bits of every byte except the version and variant bytes, and is therefore its own inverse.
 * A value that is not a UUID is returned unchanged.
 */
export function translateUid(uid: string): string {
  if (!/^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(uid)) return uid;
  const bytes = Buffer.from(uid.replaceAll("-", ""), "hex").map((byte, i) =>
    PRESERVED_BYTES.has(i) ? byte : reverseBits(byte),
  );
  const hex = Buffer.from(bytes).toString("hex");
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join("-");
}
