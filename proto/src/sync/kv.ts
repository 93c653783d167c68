import type { UpdateType } from "@bulrush/model";
import { ProtoError } from "./errors.ts";
import { badField, type FieldType } from "./field.ts";
import type { KV } from "./message.ts";
import { isResourcePath, resourceFromWire, resourceToWire } from "./resource-maps.ts";

/** Update types, indexed by their number on the wire. */
const UPDATE_TYPES: readonly UpdateType[] = ["unknown", "new", "updated", "deleted"];

const MAX_PATH = 2048;
const MAX_REVISION = 256;

/**
 * Encodes each KV as `[path, value, revision, update type]`. The KV count is checked separately against DecodeLimits,
 * because the limit depends on the receiver.
 */
export const kvList: FieldType<readonly KV[]> = {
  spec: "array of [path: string of length 1 to 2048; value: nil for a deleted key; revision: string of length 0 to 256; update type: integer, 0 unknown 1 new 2 updated 3 deleted]",
  optional: false,
  encode: (kvs) => kvs.map(encodeKV),
  decode(raw, field) {
    if (!Array.isArray(raw)) throw badField(field, "an array", raw);
    return raw.map((item: unknown, index) => decodeKV(item, field, index));
  },
};

/** Throws PROTO_TOO_BIG if a message's KV list has more than `maxKVs` items. */
export function checkKVCount(raw: unknown, maxKVs: number, field: string): void {
  if (Array.isArray(raw) && raw.length > maxKVs)
    throw new ProtoError("PROTO_TOO_BIG", `Field ${field} has ${raw.length} KVs, exceeding the limit of ${maxKVs}`, {
      data: { field, limit: maxKVs },
    });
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
