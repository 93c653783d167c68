import * as v from "valibot";
import type { Update, UpdateType } from "@bulrush/model";
import { badField, tooManyItems } from "./errors.ts";
import { SERVER_MESSAGE_LIMITS } from "./limits.ts";
import { isResourcePath, resourceFromWire, resourceToWire } from "./resource-maps.ts";

/** A key-value pair. The value is shared and must not be modified. */
export interface KV {
  /** The key, serialized by `formatKey`. */
  readonly path: string;
  /** The value, or undefined if the key was deleted. */
  readonly value: unknown;
  /** The opaque datastore revision. */
  readonly revision: string;
  readonly updateType: UpdateType;
  /** Only on the full `felix` stream. */
  readonly lifetime?: Lifetime;
}

/** Metadata from which the manager tells who had an address, and when. Agents do not need it. */
export type Lifetime = Pick<Update, "createdAtMs" | "isTerminating" | "finalAddresses">;

const lifetimeSchema = v.object({
  createdAtMs: v.exactOptional(v.number()),
  isTerminating: v.exactOptional(v.boolean()),
  finalAddresses: v.exactOptional(v.array(v.string())),
});

/** Returns undefined if an update has no such facts. */
export function lifetimeOf({ createdAtMs, isTerminating, finalAddresses }: Update): Lifetime | undefined {
  if (createdAtMs === undefined && !isTerminating && finalAddresses === undefined) return undefined;
  return {
    ...(createdAtMs !== undefined && { createdAtMs }),
    ...(isTerminating && { isTerminating }),
    ...(finalAddresses && { finalAddresses }),
  };
}

/** Update types, indexed by their number on the wire. */
const UPDATE_TYPES: readonly UpdateType[] = ["unknown", "new", "updated", "deleted"];

/** Characters in a KV's path. A longer path fails to encode or decode. */
const MAX_PATH = 2048;
/** Characters in a KV's revision. The encoder truncates a longer revision, and the decoder rejects it. */
const MAX_REVISION = 256;

/** Encodes each KV as `[path, value, revision, update type, lifetime?]`. Throws a ProtoError if a client would reject the list. */
export function encodeKVs(kvs: readonly KV[], field: string): unknown[] {
  if (kvs.length > SERVER_MESSAGE_LIMITS.maxKVs) throw tooManyItems(field, kvs.length, SERVER_MESSAGE_LIMITS.maxKVs);
  return kvs.map(encodeKV);
}

/** Decodes and checks a list of at most `maxKVs` KVs. Throws PROTO_BAD_FIELD or PROTO_TOO_BIG, which name `field`. */
export function decodeKVs(raw: unknown, field: string, maxKVs: number): KV[] {
  if (!Array.isArray(raw)) throw badField(field, "an array", raw);
  if (raw.length > maxKVs) throw tooManyItems(field, raw.length, maxKVs);
  return raw.map((item: unknown, index) => decodeKV(item, field, index));
}

/** Converts a KV to its wire array. Throws for a path that {@link decodeKV} would reject. */
export function encodeKV(kv: KV): readonly unknown[] {
  const { path } = kv;
  const revision = kv.revision.slice(0, MAX_REVISION);
  if (path === "" || path.length > MAX_PATH) throw badField("path", `a string of length 1 to ${MAX_PATH}`, path);
  const value = valueToWire(path, kv.value);
  const type = UPDATE_TYPES.indexOf(kv.updateType);
  return kv.lifetime ? [path, value, revision, type, kv.lifetime] : [path, value, revision, type];
}

function decodeKV(raw: unknown, field: string, index: number): KV {
  if (!Array.isArray(raw)) throw badField(`${field}[${index}]`, "an array", raw);
  const [path, value, revision, type, lifetime] = raw as readonly unknown[];
  if (typeof path !== "string" || path === "" || path.length > MAX_PATH)
    throw badField(`${field}[${index}].path`, `a string of length 1 to ${MAX_PATH}`, path);
  if (typeof revision !== "string" || revision.length > MAX_REVISION)
    throw badField(`${field}[${index}].revision`, `a string of length 0 to ${MAX_REVISION}`, revision);
  const updateType = typeof type === "number" ? UPDATE_TYPES[type] : undefined;
  if (updateType === undefined) throw badField(`${field}[${index}].updateType`, "an integer 0 to 3", type);
  const kv = { path, value: valueFromWire(path, value), revision, updateType };
  if (lifetime === undefined) return kv;
  const parsed = v.safeParse(lifetimeSchema, lifetime);
  if (!parsed.success) throw badField(`${field}[${index}].lifetime`, "an object's lifetime", lifetime);
  return { ...kv, lifetime: parsed.output };
}

/** A deletion is null on the wire. */
function valueToWire(path: string, value: unknown): unknown {
  if (value === undefined) return null;
  return isResourcePath(path) ? resourceToWire(value) : value;
}

function valueFromWire(path: string, value: unknown): unknown {
  if (value === null || value === undefined) return undefined;
  return isResourcePath(path) ? resourceFromWire(value) : value;
}
