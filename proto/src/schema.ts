/** Valibot helpers that the sync protocol and the HTTP APIs share. */
import * as v from "valibot";

type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T;

/** The type of a value that has passed `Schema`. */
export type Infer<Schema> = Schema extends v.GenericSchema ? DeepReadonly<v.InferOutput<Schema>> : unknown;

/** Attaches the description that the OpenAPI document shows. */
export function doc<Input, Output>(
  schema: v.GenericSchema<Input, Output>,
  description: string,
): v.GenericSchema<Input, Output> {
  return v.pipe(schema, v.description(description));
}
