import type { UpdateType } from "@bulrush/model";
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
}

/** Update types, indexed by their number on the wire. */
const UPDATE_TYPES: readonly UpdateType[] = ["unknown", "new", "updated", "deleted"];

const MAX_PATH = 2048;
const MAX_REVISION = 256;

/** Encodes each KV as `[path, value, revision, update type]`. Throws a ProtoError if a client would reject the list. */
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

/** Converts a KV to its wire array. Throws for a path or revision that {@link decodeKV} would reject. */
function encodeKV(kv: KV): readonly unknown[] {
  const { path, revision } = kv;
  if (path === "" || path.length > MAX_PATH) throw badField("path", `a string of length 1 to ${MAX_PATH}`, path);
  if (revision.length > MAX_REVISION) throw badField("revision", `a string of length 0 to ${MAX_REVISION}`, revision);
  const value = kv.value === undefined ? null : isResourcePath(kv.path) ? resourceToWire(kv.value) : kv.value;
  return [kv.path, value, kv.revision, UPDATE_TYPES.indexOf(kv.updateType)];
}

function decodeKV(raw: unknown, field: string, index: number): KV {
  if (!Array.isArray(raw)) throw badField(`${field}[${index}]`, "an array", raw);
  const [path, value, revision, type] = raw as readonly unknown[];
  if (typeof path !== "string" || path === "" || path.length > MAX_PATH)
    throw badField(`${field}[${index}].path`, `a string of length 1 to ${MAX_PATH}`, path);
  if (typeof revision !== "string" || revision.length > MAX_REVISION)
    throw badField(`${field}[${index}].revision`, `a string of length 0 to ${MAX_REVISION}`, revision);
  const updateType = typeof type === "number" ? UPDATE_TYPES[type] : undefined;
  if (updateType === undefined) throw badField(`${field}[${index}].updateType`, "an integer 0 to 3", type);
  return {
    path,
    value: value === null || value === undefined ? undefined : isResourcePath(path) ? resourceFromWire(value) : value,
    revision,
    updateType,
  };
}
