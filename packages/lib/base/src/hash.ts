/** Hashes for identifiers that must match Calico's. The console also runs them in a browser. */
import { sha1 as nobleSha1 } from "@noble/hashes/legacy.js";
import { sha224 as nobleSha224 } from "@noble/hashes/sha2.js";
import { base64urlnopad } from "@scure/base";

const encoder = new TextEncoder();
/** Node's crypto module, or undefined in a browser. Native hashing is faster, which matters for every pod and rule. */
const nodeCrypto = globalThis.process?.getBuiltinModule?.("node:crypto");

/** Returns the 20-byte SHA-1 digest of UTF-8 text. */
export function sha1(text: string): Uint8Array {
  if (nodeCrypto) return Buffer.from(nodeCrypto.hash("sha1", text, "binary"), "binary");
  return nobleSha1(encoder.encode(text));
}

/** Returns the 28-byte SHA-224 digest of bytes or UTF-8 text. */
export function sha224(data: Uint8Array | string): Uint8Array {
  // Request the digest as a string, because Buffer.from() then uses Node's buffer pool. Requesting a Buffer would
  // allocate an ArrayBuffer per call.
  if (nodeCrypto) return Buffer.from(nodeCrypto.hash("sha224", data, "binary"), "binary");
  return nobleSha224(typeof data === "string" ? encoder.encode(data) : data);
}

/** Encodes bytes as unpadded base64url (RFC 4648, section 5). */
export function base64Url(bytes: Uint8Array): string {
  return nodeCrypto && Buffer.isBuffer(bytes) ? bytes.toString("base64url") : base64urlnopad.encode(bytes);
}
