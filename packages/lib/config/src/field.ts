import { parseDurationNs } from "@bulrush/base";
import { attempt, invalid, InvalidValue } from "./invalid-value.ts";

/** An OpenAPI v3 schema as it appears in a CustomResourceDefinition. */
export type FieldSchema = Readonly<Record<string, unknown>>;

/** The JSON form of a setting. Calico's sync protocol carries settings as text, so every field converts to text. */
export interface FieldCodec {
  readonly schema: FieldSchema;
  /**
   * Converts a field value to setting text, or "" if it is unset. Throws `InvalidValue` if it does not match the
   * schema.
   */
  readonly toText: (value: unknown) => string;
}

export function stringField(
  schema: FieldSchema & { readonly pattern?: string; readonly enum?: readonly string[] } = {},
): FieldCodec {
  return {
    schema: { type: "string", ...schema },
    toText(value) {
      if (typeof value !== "string") invalid("is not a string");
      if (schema.enum?.includes(value) === false) invalid(`is not one of ${schema.enum.filter(Boolean).join(", ")}`);
      return new RegExp(schema.pattern ?? "").test(value) ? value : invalid(`does not match ${schema.pattern}`);
    },
  };
}

export const booleanField: FieldCodec = {
  schema: { type: "boolean" },
  toText: (value) => (typeof value === "boolean" ? String(value) : invalid("is not a boolean")),
};

export function integerField(minimum: number, maximum: number): FieldCodec {
  return {
    schema: { type: "integer", format: "int64", minimum, maximum },
    toText(value) {
      if (typeof value !== "number" || !Number.isInteger(value)) invalid("is not a whole number");
      return value >= minimum && value <= maximum ? String(value) : invalid(`is outside ${minimum} to ${maximum}`);
    },
  };
}

export function integerOrStringField(minimum: number, maximum: number, pattern: string): FieldCodec {
  return {
    schema: { "x-kubernetes-int-or-string": true, minimum, maximum, pattern },
    toText: (value) =>
      (typeof value === "string" ? stringField({ pattern }) : integerField(minimum, maximum)).toText(value),
  };
}

/** Returns the codec of a Go duration field such as `1m30s`, which converts to a count of `unitNs` nanosecond units. */
export function durationField(unitNs: number): FieldCodec {
  return {
    schema: { type: "string", pattern: "^([0-9]+(\\.[0-9]+)?(ns|us|µs|ms|s|m|h)|0)*$" },
    toText(value) {
      if (value === "") return "";
      const ns = typeof value === "string" ? parseDurationNs(value) : undefined;
      return ns === undefined ? invalid("is not a duration such as 1m30s") : String(ns / unitNs);
    },
  };
}

/** Returns the codec of a list field, which converts to comma-separated text. */
export function arrayField(item: FieldCodec, maxItems?: number): FieldCodec {
  return {
    schema: { type: "array", items: item.schema, ...(maxItems !== undefined && { maxItems }) },
    toText(value) {
      if (!Array.isArray(value)) invalid("is not a list");
      if (value.length > (maxItems ?? Infinity)) invalid(`has more than ${maxItems} items`);
      return value.map((entry, index) => nestedText(index, item, entry)).join(",");
    },
  };
}

/**
 * Returns the codec for a FelixConfiguration field whose value is an object. The codec rejects unknown properties.
 * `join` builds the setting's text from the text of each property, which is "" for an absent property.
 */
export function objectField<Name extends string>(
  properties: Readonly<Record<Name, FieldCodec>>,
  required: readonly string[],
  join: (texts: Readonly<Record<Name, string>>) => string,
): FieldCodec {
  const codecs = Object.entries<FieldCodec>(properties);
  const schemas = Object.fromEntries(codecs.map(([name, { schema }]) => [name, schema]));
  return {
    // The API server must keep unknown fields so that they can be rejected. If it pruned a misspelled `net` from a
    // failsafe port, the port would silently be open to every address.
    schema: {
      type: "object",
      properties: schemas,
      "x-kubernetes-preserve-unknown-fields": true,
      ...(required.length > 0 && { required }),
    },
    toText(value) {
      const values = new Map(objectEntries(value));
      for (const name of values.keys())
        if (!Object.hasOwn(properties, name)) invalid(`has the unknown field "${name}"`);
      const texts = codecs.map(([name, codec]) => [
        name,
        values.has(name) || required.includes(name) ? nestedText(name, codec, values.get(name)) : "",
      ]);
      return join(Object.fromEntries(texts) as Record<Name, string>);
    },
  };
}

/** A map of strings. The pairs are sorted, so that equal maps have equal text. */
export const mapField: FieldCodec = {
  schema: { type: "object", additionalProperties: { type: "string" } },
  toText: (value) =>
    objectEntries(value)
      .map(([name, entry]) => `${name}=${nestedText(name, stringField(), entry)},`)
      .sort()
      .join(""),
};

/**
 * Returns a copy of `codec` with a CEL validation rule, so that the API server rejects the same values as the setting's
 * parser. The rule replaces any existing rule at the top level of the codec's schema.
 */
export function withRule(codec: FieldCodec, rule: string, message: string): FieldCodec {
  return { ...codec, schema: { ...codec.schema, "x-kubernetes-validations": [{ rule, message }] } };
}

/** Returns the properties of a JSON object that are not null. Throws `InvalidValue` for any other value. */
export function objectEntries(value: unknown): [string, unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) invalid("is not an object");
  return Object.entries(value).filter(([, entry]) => entry !== null && entry !== undefined);
}

function nestedText(key: string | number, codec: FieldCodec, value: unknown): string {
  const text = attempt(() => codec.toText(value));
  if (!(text instanceof InvalidValue)) return text;
  text.path.unshift(key);
  throw text;
}
