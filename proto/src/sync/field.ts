import { ProtoError } from "./errors.ts";

/** The wire encoding of a message field. `decode` throws PROTO_BAD_FIELD with the field's name. */
export interface FieldType<T> {
  /** The type description used in error messages and in the README's message tables. */
  readonly spec: string;
  readonly optional: boolean;
  encode(value: T): unknown;
  decode(raw: unknown, field: string): T;
}

export function badField(field: string, expected: string, raw: unknown): ProtoError {
  return new ProtoError("PROTO_BAD_FIELD", `Field ${field} is ${describe(raw)}, expected ${expected}`, {
    data: { field },
  });
}

function describe(raw: unknown): string {
  if (raw === undefined || raw === null) return "missing";
  if (typeof raw === "string") return raw.length > 40 ? `a string of ${raw.length} characters` : JSON.stringify(raw);
  if (typeof raw === "number" || typeof raw === "boolean" || typeof raw === "bigint") return String(raw);
  return Array.isArray(raw) ? "an array" : "a map or record";
}

/** Defines a field that has the same form in memory and on the wire. */
export function plain<T>(spec: string, isValid: (raw: unknown) => boolean): FieldType<T> {
  return {
    spec,
    optional: false,
    encode: (value) => value,
    decode(raw, field) {
      if (!isValid(raw)) throw badField(field, spec, raw);
      return raw as T;
    },
  };
}

/** Defines an integer field from `min` to `max`. The default range is all non-negative safe integers. */
export function uint(min = 0, max: number = Number.MAX_SAFE_INTEGER): FieldType<number> {
  const upper = max === Number.MAX_SAFE_INTEGER ? "2^53-1" : String(max);
  return plain(
    `integer ${min} to ${upper}`,
    (raw) => typeof raw === "number" && Number.isSafeInteger(raw) && raw >= min && raw <= max,
  );
}

/** Defines a field of finite, non-negative milliseconds. Fractions are allowed. */
export function milliseconds(): FieldType<number> {
  return plain("non-negative number", (raw) => typeof raw === "number" && Number.isFinite(raw) && raw >= 0);
}

/** Defines a string field of `min` to `max` UTF-16 code units. */
export function text(min: number, max: number): FieldType<string> {
  return plain(
    `string of length ${min} to ${max}`,
    (raw) => typeof raw === "string" && raw.length >= min && raw.length <= max,
  );
}

/** Defines a string enum field that rejects unknown values. */
export function oneOf<T extends string>(values: readonly T[]): FieldType<T> {
  const known: ReadonlySet<unknown> = new Set(values);
  return plain(`one of ${values.join(", ")}`, (raw) => known.has(raw));
}

/** Defines an extensible string enum field that decodes unknown values as `fallback`. */
export function openOneOf<T extends string>(values: readonly T[], fallback: T): FieldType<T> {
  const known: ReadonlySet<unknown> = new Set(values);
  const spec = `one of ${values.join(", ")}; any other string reads as ${fallback}`;
  return {
    spec,
    optional: false,
    encode: (value) => value,
    decode(raw, field) {
      if (typeof raw !== "string" || raw.length > 64) throw badField(field, spec, raw);
      return known.has(raw) ? (raw as T) : fallback;
    },
  };
}

/** Defines an array field of at most `max` items. */
export function list<T>(item: FieldType<T>, max: number): FieldType<readonly T[]> {
  const spec = `array of at most ${max}: ${item.spec}`;
  return {
    spec,
    optional: false,
    encode: (values) => values.map((value) => item.encode(value)),
    decode(raw, field) {
      if (!Array.isArray(raw)) throw badField(field, spec, raw);
      if (raw.length > max)
        throw new ProtoError("PROTO_TOO_BIG", `Field ${field} has ${raw.length} items, exceeding the limit of ${max}`, {
          data: { field, limit: max },
        });
      return raw.map((value, index) => item.decode(value, `${field}[${index}]`));
    },
  };
}

/**
 * Defines an informational string or list field. The encoder truncates it to length `max`, so that an oversized value
 * cannot make the peer reject the message.
 */
export function truncated<T extends string | readonly unknown[]>(type: FieldType<T>, max: number): FieldType<T> {
  return { ...type, encode: (value) => type.encode(value.slice(0, max) as T) };
}

/** The field types of `T`. Property order determines each field's position in the wire array. */
export type FieldTable<T> = { readonly [Name in keyof T]-?: FieldType<Exclude<T[Name], undefined>> };

/** Defines a group of fields that is encoded as a nested array. */
export function group<T extends object>(table: FieldTable<T>): FieldType<T> {
  const spec = `[${Object.entries<FieldType<unknown>>(table)
    .map(([name, type]) => `${name}: ${type.spec}`)
    .join("; ")}]`;
  return {
    spec,
    optional: false,
    encode(value) {
      const fields = encodeFields(table, value, []);
      // Without its absent last fields, a group is encoded as it was before they were added.
      while (fields.at(-1) === null) fields.pop();
      return fields;
    },
    decode(raw, field) {
      if (!Array.isArray(raw)) throw badField(field, "an array", raw);
      return decodeFields(table, raw, 0, `${field}.`);
    },
  };
}

/** Makes a field optional: it may be nil, or omitted at the end of the array. */
export function optional<T>(type: FieldType<T>): FieldType<T> {
  return { ...type, spec: `optional ${type.spec}`, optional: true };
}

/** Appends the fields of `value` to `out`, writing nil for absent fields. */
export function encodeFields<T extends object>(table: FieldTable<T>, value: T, out: unknown[]): unknown[] {
  for (const name of Object.keys(table) as (keyof T)[]) {
    const field = value[name];
    out.push(field === undefined ? null : table[name].encode(field as Exclude<T[keyof T], undefined>));
  }
  return out;
}

/** Decodes the fields of `table` from `raw`, starting at index `start`. Ignores extra fields from newer versions. */
export function decodeFields<T extends object>(
  table: FieldTable<T>,
  raw: readonly unknown[],
  start: number,
  prefix: string,
): T {
  const out: Partial<T> = {};
  let index = start;
  for (const name of Object.keys(table) as (keyof T & string)[]) {
    const type = table[name];
    const value = raw[index++] ?? undefined;
    if (value === undefined && type.optional) continue;
    out[name] = type.decode(value, prefix + name);
  }
  return out as T;
}
