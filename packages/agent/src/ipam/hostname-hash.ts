import { createHash } from "node:crypto";
import { base32nopad } from "@scure/base";

/** Returns the label value that identifies a host: the SHA3-256 digest of its name in unpadded base32 (RFC 4648). */
export function hostnameHash(hostname: string): string {
  return base32nopad.encode(createHash("sha3-256").update(hostname).digest());
}
