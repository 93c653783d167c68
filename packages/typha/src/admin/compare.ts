import { plainValue, type Value } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { ComparedKV, CompareRequest, CompareResponse } from "@bulrush/proto/admin";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";

/** Lists the requested KVs that differ from the head of the cache. */
export function compareWith(cache: SnapshotCache, { kvs }: CompareRequest): CompareResponse {
  const differing = kvs.filter((kv) => !isHeld(cache, kv)).map(({ path }) => path);
  const { sequence, status } = cache.head;
  return { epoch: cache.epoch, sequence, status, differing };
}

function isHeld(cache: SnapshotCache, kv: ComparedKV): boolean {
  const held = cache.head.snapshot.get(kv.path);
  if ("includes" in kv) return held !== undefined && isPartOf(kv.includes, plainValue(held.value as Value));
  const hash = held === undefined ? null : Buffer.from(hashValue(kv.path, held.value), "latin1").toString("base64");
  return hash === kv.hash;
}

/** Every field of `part` is in `whole`, lists item by item. An empty or null field is as good as none. */
function isPartOf(part: unknown, whole: unknown): boolean {
  if (isEmpty(part)) return isEmpty(whole) || typeof whole === "object";
  if (Array.isArray(part))
    return (
      Array.isArray(whole) && part.length === whole.length && part.every((item, index) => isPartOf(item, whole[index]))
    );
  if (typeof part !== "object" || part === null) return part === whole;
  if (typeof whole !== "object" || whole === null) return false;
  return Object.entries(part).every(([name, field]) =>
    isPartOf(field, (whole as Readonly<Record<string, unknown>>)[name]),
  );
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null) return true;
  return typeof value === "object" && Object.keys(value).length === 0;
}
