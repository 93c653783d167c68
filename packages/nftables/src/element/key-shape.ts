import { align4 } from "@bulrush/netlink";
import { invalid } from "../invalid.ts";
import type { KeyField } from "../state.ts";
import { DATATYPE_BITS } from "../wire/datatype.ts";
import { type KeyFieldShape, keyFieldOf, keyFieldShape } from "./key-field.ts";

/** The layout of a set key: a single field, or a concatenation of fields that are each padded to four bytes. */
export interface KeyShape {
  readonly fields: readonly KeyFieldShape[];
  readonly datatype: number;
  readonly bytes: number;
}

const SEPARATOR = " . ";

export function keyShape(fields: readonly KeyField[]): KeyShape {
  const shapes = fields.map(keyFieldShape);
  const [only] = shapes;
  if (only === undefined) throw invalid("set key", "");
  if (shapes.length === 1) return { fields: shapes, datatype: only.datatype, bytes: only.bytes };
  let datatype = 0;
  let bytes = 0;
  for (const shape of shapes) {
    datatype = (datatype << DATATYPE_BITS) | shape.datatype;
    bytes += align4(shape.bytes);
  }
  return { fields: shapes, datatype, bytes };
}

/** Splits a set's datatype number into key fields. Returns `undefined` if any field is unsupported. */
export function keyFieldsOf(datatype: number): KeyField[] | undefined {
  const fields: KeyField[] = [];
  for (let rest = datatype; rest > 0; rest >>>= DATATYPE_BITS) {
    const field = keyFieldOf(rest & ((1 << DATATYPE_BITS) - 1));
    if (field === undefined) return undefined;
    fields.unshift(field);
  }
  return fields.length === 0 ? undefined : fields;
}

/** Encodes the text of a set element as a binary key. Throws NFT_INVALID for invalid text. */
export function encodeKey(shape: KeyShape, text: string): Uint8Array {
  const [only] = shape.fields;
  if (shape.fields.length === 1 && only !== undefined) {
    const bytes = only.encode(text);
    if (bytes === undefined) throw invalid("set element", text);
    return bytes;
  }
  const parts = text.split(SEPARATOR);
  if (parts.length !== shape.fields.length) throw invalid("set element", text);
  const key = new Uint8Array(shape.bytes);
  let offset = 0;
  for (const [i, field] of shape.fields.entries()) {
    const bytes = field.encode(parts[i] ?? "");
    if (bytes === undefined) throw invalid("set element", text);
    key.set(bytes, offset);
    offset += align4(field.bytes);
  }
  return key;
}

/** Returns the canonical text of a binary set key. */
export function decodeKey(shape: KeyShape, key: Uint8Array): string {
  const [only] = shape.fields;
  if (shape.fields.length === 1 && only !== undefined) return only.decode(key);
  const parts: string[] = [];
  let offset = 0;
  for (const field of shape.fields) {
    parts.push(field.decode(key.subarray(offset, offset + field.bytes)));
    offset += align4(field.bytes);
  }
  return parts.join(SEPARATOR);
}
