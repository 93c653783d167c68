import { deserialize, serialize } from "node:v8";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { type ConvertedItem, namespaceOf } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import type { Item } from "../../api/driver.ts";

/** A namespaced value above this size is retained compressed, because the budget cannot limit what a directory holds. */
const MAX_PLAIN_BYTES = 16 * 1024;

/** An item that may have `packed`, a compressed value as a Latin-1 string, instead of `value`. */
export type Packed<T extends ConvertedItem> = T & { readonly packed?: string };

export function pack(item: ConvertedItem): Packed<ConvertedItem> {
  const bytes = namespaceOf(item) === "" ? undefined : serialize(item.value);
  if (bytes === undefined || bytes.length <= MAX_PLAIN_BYTES) return item;
  return { ...item, value: undefined, packed: deflateRawSync(bytes, { level: 1 }).toString("latin1") };
}

export function unpack(stored: Packed<Item>): Item {
  if (stored.packed === undefined) return stored;
  const { packed, ...item } = stored;
  return { ...item, value: deserialize(inflateRawSync(Buffer.from(packed, "latin1"))) as Resource };
}
