/** Hashes for identifiers that must match Calico's. They avoid `node:crypto` because the console runs them in a browser. */
import { sha1 as nobleSha1 } from "@noble/hashes/legacy.js";
import { sha224 as nobleSha224 } from "@noble/hashes/sha2.js";
import { base64urlnopad } from "@scure/base";

const encoder = new TextEncoder();

/** Returns the 20-byte SHA-1 digest of UTF-8 text. */
export function sha1(text: string): Uint8Array {
  return nobleSha1(encoder.encode(text));
}

/** Returns the 28-byte SHA-224 digest of the concatenated parts. Strings are encoded as UTF-8. */
export function sha224(...parts: readonly (Uint8Array | string)[]): Uint8Array {
  const hash = nobleSha224.create();
  for (const part of parts) hash.update(typeof part === "string" ? encoder.encode(part) : part);
  return hash.digest();
}

/** Encodes bytes as unpadded base64url (RFC 4648, section 5). */
export function base64Url(bytes: Uint8Array): string {
  return base64urlnopad.encode(bytes);
}
