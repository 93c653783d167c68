import { createHash } from "node:crypto";

/** Type tags. Each encoded item starts with its tag. */
const NIL = "\x00";
const FALSE = "\x01";
const TRUE = "\x02";
const NUMBER = "\x03";
const ASCII = "\x04";
const WIDE = "\x05";
const LIST = "\x06";
const MAP = "\x07";
const END = "\x08";

/** Bytes are hashed in parts of about this size, so that a large blocklist is never copied as a whole. */
const PART_BYTES = 16 * 1024;

/**
 * Returns the SHA-256 digest of a value's canonical form, as Latin-1 text. Strings, lists and numbers are
 * length-prefixed. Maps and objects share one encoding, sorted by key and without undefined fields.
 */
export function canonicalDigest(root: unknown): string {
  const hash = createHash("sha256");
  /** The bytes that have not been hashed yet, as Latin-1 text. */
  let pending = "";
  const write = (value: unknown): void => {
    if (typeof value !== "object" || value === null) pending += encodeScalar(value);
    else if (Array.isArray(value)) {
      pending += LIST + uint32(value.length);
      for (const item of value) write(item);
    } else writeFields(value);
    if (pending.length < PART_BYTES) return;
    hash.update(pending, "latin1");
    pending = "";
  };
  const writeFields = (source: object): void => {
    const keys: string[] = source instanceof Map ? [...source.keys()] : Object.keys(source);
    pending += MAP;
    for (const key of keys.sort()) {
      const field: unknown = source instanceof Map ? source.get(key) : (source as Record<string, unknown>)[key];
      if (field === undefined) continue;
      write(key);
      write(field);
    }
    pending += END;
  };
  write(root);
  return hash.update(pending, "latin1").digest("binary");
}

function encodeScalar(value: unknown): string {
  if (typeof value === "boolean") return value ? TRUE : FALSE;
  // String() converts -0 to "0", which matches the wire encoding.
  if (typeof value === "number") return NUMBER + encodeScalar(String(value));
  // Values that a datastore cannot contain, such as undefined in a list, are nil too.
  if (typeof value !== "string") return NIL;
  if (!/[\x80-\uffff]/.test(value)) return ASCII + uint32(value.length) + value;
  return WIDE + uint32(value.length) + Buffer.from(value, "utf16le").toString("latin1");
}

function uint32(count: number): string {
  return String.fromCharCode(count & 0xff, (count >>> 8) & 0xff, (count >>> 16) & 0xff, count >>> 24);
}
