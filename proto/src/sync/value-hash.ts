import { copyString } from "@bulrush/base";
import { canonicalDigest } from "./canonical-digest.ts";
import { isResourcePath } from "./resource-maps.ts";

/** SHA-256 is truncated to 16 bytes, which makes an accidental collision negligible. */
const HASH_CHARACTERS = 16;

/**
 * Returns a 128-bit content hash of a KV as 16 Latin-1 characters. The hash ignores key order, undefined fields and the
 * difference between objects and Maps. It also ignores a resource's `metadata.resourceVersion`, because servers can
 * have the same content at different revisions.
 */
export function hashValue(path: string, value: unknown): string {
  const content = isResourcePath(path) ? withoutRevision(value) : value;
  // Clients keep a hash per key, and a slice would keep the whole digest in memory.
  return copyString(canonicalDigest([path, content]).slice(0, HASH_CHARACTERS));
}

function withoutRevision(value: unknown): unknown {
  if (typeof value !== "object" || value === null || !("metadata" in value)) return value;
  const metadata = value.metadata;
  if (typeof metadata !== "object" || metadata === null) return value;
  return { ...value, metadata: { ...metadata, resourceVersion: undefined } };
}
