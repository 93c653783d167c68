import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { isObject, parseKey, plainValue, type Policy, type Value } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { ComparedKV, CompareRequest, CompareResponse } from "@bulrush/proto/admin";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";

/** The heap size of the values that a request compares before it lets other work run. */
const BYTES_PER_STEP = 1024 * 1024;

/**
 * Handles the admin API's compare request: lists the submitted keys whose values differ from Typha's.
 *
 * @param nowMs The Unix time that decides whether an unconfirmed change still applies.
 * @param throttledPaths The keys that count as differing whatever their value, because a newer update is throttled.
 */
export async function compareWith(
  cache: SnapshotCache,
  { kvs }: CompareRequest,
  nowMs = Infinity,
  throttledPaths: ReadonlySet<string> = new Set(),
): Promise<CompareResponse> {
  const { snapshot, sequence, status } = cache.head;
  const differing: string[] = [];
  let bytes = 0;
  for (const kv of kvs) {
    const stored = snapshot.get(kv.path);
    const isCurrent =
      !throttledPaths.has(kv.path) && formsOf(kv.path, stored?.value, nowMs).some((value) => matches(kv, value));
    if (!isCurrent) differing.push(kv.path);
    // The time depends on the stored value, and a small request can name a large one thousands of times.
    bytes += stored?.bytes ?? 0;
    if (bytes < BYTES_PER_STEP) continue;
    bytes = 0;
    await yieldToEventLoop();
  }
  return { epoch: cache.epoch, sequence, status, differing };
}

/** Returns the values that count as stored. A pending change also matches the manifest that it was applied from. */
function formsOf(path: string, value: unknown, nowMs: number): unknown[] {
  if (!isObject(value) || value["rollback"] === undefined || parseKey(path)?.type !== "Policy") return [value];
  const { rollback, ...written } = value as Policy;
  return nowMs < (rollback?.deadlineMs ?? 0) ? [value, written] : [value];
}

function matches(kv: ComparedKV, cached: unknown): boolean {
  if ("includes" in kv) return cached !== undefined && isSubset(kv.includes, plainValue(cached as Value));
  return kv.hash === (cached === undefined ? null : hashOf(kv.path, cached));
}

/** `wait` sends the same request until it succeeds, and hashing a large blocklist takes most of a second. */
const hashes = new WeakMap<object, { readonly path: string; readonly hash: string }>();

function hashOf(path: string, value: unknown): string {
  const known = isObject(value) ? hashes.get(value) : undefined;
  if (known?.path === path) return known.hash;
  const hash = Buffer.from(hashValue(path, value), "latin1").toString("base64");
  if (isObject(value)) hashes.set(value, { path, hash });
  return hash;
}

/** Returns whether `actual` contains every field of `expected`. Lists match by index; empty fields count as absent. */
function isSubset(expected: unknown, actual: unknown): boolean {
  if (isEmpty(expected)) return isEmpty(actual) || typeof actual === "object";
  if (Array.isArray(expected))
    return (
      Array.isArray(actual) &&
      expected.length === actual.length &&
      expected.every((item, index) => isSubset(item, actual[index]))
    );
  if (typeof expected !== "object" || expected === null) return expected === actual;
  if (typeof actual !== "object" || actual === null) return false;
  return Object.entries(expected).every(([name, field]) =>
    isSubset(field, (actual as Readonly<Record<string, unknown>>)[name]),
  );
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null) return true;
  return typeof value === "object" && Object.keys(value).length === 0;
}
