import { hash } from "node:crypto";

/** Returns a 96-bit hash. Stored IDs are made with it, so it cannot change. */
export function digest(text: string): string {
  return hash("sha256", text, "base64url").slice(0, 16);
}
