/** Valibot schemas for the fields of sync messages. Each issue's message completes the phrase "expected ...". */
import * as v from "valibot";

/** An integer from 0 to `max`, which defaults to the largest safe integer. */
export function uint(max: number = Number.MAX_SAFE_INTEGER): v.GenericSchema<number> {
  const expected = `an integer 0 to ${max}`;
  return v.pipe(v.number(expected), v.integer(expected), v.minValue(0, expected), v.maxValue(max, expected));
}

/** Finite, non-negative milliseconds. Fractions are allowed. */
export const milliseconds: v.GenericSchema<number> = v.pipe(v.number(), v.finite("a finite number"), v.minValue(0));

/** A string of `min` to `max` UTF-16 code units. */
export function text(min: number, max: number): v.GenericSchema<string> {
  const expected = `a string of length ${min} to ${max}`;
  return v.pipe(v.string(expected), v.minLength(min, expected), v.maxLength(max, expected));
}

/** A string of at most `max` printable ASCII characters. */
export function ascii(max: number): v.GenericSchema<string> {
  return v.pipe(text(0, max), v.regex(/^[ -~]*$/, "printable ASCII"));
}

/** An extensible enum, which reads any other short string as `fallback`. */
export function openEnum<T extends string>(values: readonly T[], fallback: T): v.GenericSchema<string, T> {
  return v.pipe(text(0, 64), v.fallback<v.GenericSchema<string, T>, T>(v.picklist(values), fallback));
}

/** An array of at most `max` items. The length is checked first, so that the work on hostile input is bounded. */
export function list<T>(item: v.GenericSchema<unknown, T>, max: number): v.GenericSchema<unknown, T[]> {
  return v.pipe(v.custom<unknown[]>(Array.isArray, "an array"), v.maxLength(max), v.array(item));
}

/**
 * Cuts an informational string or list to length `max` before `schema` checks it. The encoder does so too, so that an
 * oversized value cannot make the peer reject the message.
 */
export function truncated<T>(schema: v.GenericSchema<unknown, T>, max: number): v.GenericSchema<unknown, T> {
  const cut = (raw: unknown): unknown => (typeof raw === "string" || Array.isArray(raw) ? raw.slice(0, max) : raw);
  return v.pipe(v.unknown(), v.transform(cut), schema);
}
